#!/bin/bash
# For each line of input, this runs the task that the line names and prints one line: "ok", or what went wrong.
# The line's second word is the IP version, and its third an address.
cd "$HOME" || exit

fetch() { curl "-$1" -fsS http://www.example.org:8080/file | grep hello; }

# remember fetches once, and keeps the address that it used.
remember() { curl "-$1" -fsS -o /dev/null -w '%{remote_ip}' http://www.example.org:8080/file >"first$1"; }

clone() { rm -rf repo && git clone -q "-$1" http://git.example.org:8080/repo.git; }

# install finds its mirror by an SRV record.
install() (
	rm -rf apt && mkdir -p apt/etc/apt/{apt.conf,preferences}.d apt/var/{lib/apt/lists,cache/apt/archives}/partial && cd apt || exit
	: >status
	echo "deb [trusted=yes] http://deb.example.org/ ./" >etc/apt/sources.list
	echo "Dir \"$PWD\"; Dir::State::status \"$PWD/status\"; Acquire::ForceIPv$1 true; Acquire::Retries 0; APT::Sandbox::User root;" >conf
	export APT_CONFIG=$PWD/conf
	apt-get update && apt-get download hello && grep hello hello_1_all.deb
)

# stray tries what the recording lacks, and prints how many connections worked. Its last argument is how long each may take.
stray() {
	echo stray >"/dev/udp/$2/8125"
	for url in other.example.net:8080 "$(bracketed "$2"):8080" www.example.org:8081; do
		curl "-$1" -fs -m "$3" "http://$url/file?stray" &
	done | grep -c hello
}

confined() { reached=$(stray "$1" "$2" 2); echo "$reached of 3 are reached"; [ "$reached" = 0 ]; }
unconfined() { reached=$(stray "$1" "$2" 30); echo "$reached of 3 are reached"; [ "$reached" = 3 ]; }

# expired wants the remembered address to be refused.
expired() { curl -fsS -m 2 "http://$(bracketed "$(cat "first$1")"):8080/file?stray"; [ $? = 7 ]; }

bracketed() { case $1 in *:*) echo "[$1]" ;; *) echo "$1" ;; esac; }

while read -r task version address; do
	if "$task" "$version" "$address" </dev/null >log 2>&1; then echo ok; else echo "failed: $(tr '\n' ' ' <log)"; fi
done
