services:
  server:
    image: busybox
    stop_grace_period: 0s
