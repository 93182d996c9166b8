#!/bin/bash
# Fetches from the site whose URL is the first argument with real clients, and prints one line for each: its name, and "yes" or "no".
# The second argument is the server's certificate, and the third a Go client.
cd "$HOME" || exit
export SSL_CERT_FILE=$2 CURL_CA_BUNDLE=$2 GIT_SSL_CAINFO=$2 NODE_EXTRA_CA_CERTS=$2

by_curl() { curl -fsS "$1/file" | grep hello; }
by_go() { "$3" "$1/file" | grep hello; }
by_python() { python3 -c 'import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read())' "$1/file" | grep hello; }
by_node() { node -e 'fetch(process.argv[1]).then(r => r.text()).then(console.log)' "$1/file" | grep hello; }
by_git() { git clone -q "$1/repo.git"; }

by_apt() (
	mkdir -p apt/etc/apt/{apt.conf,preferences}.d apt/var/{lib/apt/lists,cache/apt/archives}/partial && cd apt || exit
	: >status
	echo "deb [trusted=yes] $1/ ./" >etc/apt/sources.list
	echo "Dir \"$PWD\"; Dir::State::status \"$PWD/status\"; Acquire::Retries 0; Acquire::https::CaInfo \"$2\"; APT::Sandbox::User root;" >conf
	export APT_CONFIG=$PWD/conf
	apt-get update && apt-get download hello && grep hello hello_1_all.deb
)

for client in curl go python node git apt; do
	if "by_$client" "$@" >log 2>&1; then echo "$client yes"; else echo "$client no: $(tr '\n' ' ' <log)"; fi
done
