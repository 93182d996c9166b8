# Written for golangci-lint 2.16.0; scripts/lint runs that version and no other. The
# import rules are in full in test/importrules; depguard shows the most common of
# them in an editor.
version: "2"

linters:
  default: none
  enable:
    - bodyclose
    - cyclop
    - depguard
    - errcheck
    - errorlint
    - funlen
    - govet
    - ineffassign
    - misspell
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
  settings:
    cyclop:
      max-complexity: 20
    funlen:
      lines: 80
      statements: 60
    misspell:
      mode: restricted
    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: receiver-naming
        - name: var-naming
        - name: file-length-limit
          arguments: [{max: 500, skipComments: false, skipBlankLines: false}]
    depguard:
      rules:
        vocabulary:
          list-mode: strict
          files: ["${config-path}/internal/cnm/*.go", "${config-path}/internal/netstate/*.go", "!$test"]
          allow: [$gostd, github.com/docker/libnetwork/internal/netstate$, github.com/docker/libnetwork/internal/util/immutable$, github.com/docker/libnetwork/internal/util/undo$, github.com/docker/libnetwork/internal/util/shellcmd$]
        kernel libraries:
          files:
            - "!${config-path}/internal/kernel/**"
            - "!${config-path}/test/**"
            # These have types of the libraries in their signatures.
            - "!${config-path}/engine/enginetest/**"
            - "!${config-path}/iptables/**"
            - "!${config-path}/ipvs/**"
            - "!${config-path}/netutils/**"
            - "!${config-path}/ns/**"
            - "!${config-path}/osl/**"
            - "!${config-path}/testutils/**"
          deny:
            - {pkg: golang.org/x/sys/unix, desc: "system calls belong below kernel/"}
            - {pkg: github.com/vishvananda, desc: "netlink belongs below kernel/"}
            - {pkg: github.com/google/nftables, desc: "nftables belong below kernel/"}
            - {pkg: github.com/moby/ipvs, desc: "IPVS belongs below kernel/"}
        boundary:
          files:
            - "${config-path}/cmd/dnet*/**"
            - "${config-path}/internal/**"
            # It uses the library as programs of 2017 do.
            - "!${config-path}/internal/runtimes/cni/**"
          deny:
            - {pkg: github.com/docker/libnetwork$, desc: "only programs of 2017 import the root"}
            - {pkg: github.com/docker/libnetwork/config$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/netlabel$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/options$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/types$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/ipamapi$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/driverapi$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/discoverapi$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/cluster$, desc: "decode it at the boundary"}
            - {pkg: github.com/docker/libnetwork/datastore$, desc: "decode it at the boundary"}
  exclusions:
    rules:
      # test/importrules holds functions of tests to 120 lines.
      - path: _test\.go
        linters: [funlen, cyclop]
      # Its aliases are documented by group.
      - path: ^dockertypes/dockertypes\.go
        linters: [revive]
        text: comment on exported type
      # A suite is a list of tests.
      - path: ^internal/(kernel/kerneltest|datastore/storetest)/
        linters: [cyclop]
      # A kind is itself an error, and so are the old API's constants: none comes first.
      - path: _test\.go
        linters: [staticcheck]
        text: SA1032
      # Tests compare the bytes on purpose: the form of an address matters there.
      - path: ^types/.*_test\.go
        linters: [staticcheck]
        text: SA1021

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
