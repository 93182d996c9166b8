services:
  app:
    image: ${REGISTRY:?}/app
    command: sh -c 'trap exit TERM; echo "serving $$(cat /version)"; sleep 1d & wait'
    depends_on: [db]
