#!/bin/bash
# The probes of the isolation tests. A target is PROTOCOL/ADDRESS/PORT, as in tcp/::1/8000.

verdict() { if { echo >"/dev/$1"; } 2>/dev/null; then echo open; else echo refused; fi; }

case $1 in
  try) for target in "${@:2}"; do verdict "$target"; done | xargs ;;
  check) verdict "$2" >>"$STATE_DIRECTORY/check" ;;
  # Tries a target again and again, and keeps a connection to an echo server.
  watch)
    exec 3<>"/dev/$3"
    while echo >&3 && read -r <&3; do
      verdict "$2" >>"$STATE_DIRECTORY/watch"
      sleep 0.02
    done
    ;;
  # Sends to ports of 127.0.0.1 through the datagram socket that systemd has passed in.
  socket)
    perl -MSocket -e 'open(S, "+<&=3"); recv(S, $_, 9, 0);
      print send(S, "x", 0, pack_sockaddr_in($_, INADDR_LOOPBACK)) ? "open\n" : "refused\n" for @ARGV' \
      "${@:2}" >"$STATE_DIRECTORY/socket"
    ;;
  # An echo server for TCP on these ports of all addresses.
  serve)
    exec perl -MIO::Socket::IP -e '$SIG{CHLD} = "IGNORE";
      for $port (@ARGV) {
        fork and next;
        $server = IO::Socket::IP->new(LocalHost => "::", LocalPort => $port, V6Only => 0, Listen => 64, ReuseAddr => 1);
        while ($peer = $server->accept) { fork and next; print $peer $_ while <$peer>; exit }
      }
      sleep' "${@:2}"
    ;;
esac
