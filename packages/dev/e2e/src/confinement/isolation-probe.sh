#!/bin/bash
# The probes of the isolation tests. A target is PROTOCOL/ADDRESS/PORT, as in tcp/::1/8000.

verdict() { if { echo >"/dev/$1"; } 2>/dev/null; then echo open; else echo refused; fi; }

case $1 in
  try) for target in "${@:2}"; do verdict "$target"; done | xargs ;;
  check) verdict "$2" >>"$STATE_DIRECTORY/check" ;;
  # Tries listeners of its own, on ports that the kernel chooses.
  self)
    perl -MIO::Socket::IP -le 'for $host ("127.0.0.1", "::1") {
      $server = IO::Socket::IP->new(LocalHost => $host, Listen => 1);
      print IO::Socket::IP->new(PeerHost => $host, PeerPort => $server->sockport) ? "open" : "refused";
    }'
    ;;
  # Tries a target again and again, and keeps a connection to an echo server.
  watch)
    exec 3<>"/dev/$3"
    while echo >&3 && read -r <&3; do
      verdict "$2" >>"$STATE_DIRECTORY/watch"
      sleep 0.02
    done
    ;;
  # Tries ports of the loopback address through each datagram socket that systemd has passed in.
  # For a stream socket it tries them with a new connection, and greets each client.
  socket)
    perl -MSocket=:all -e '$| = 1; $SIG{PIPE} = "IGNORE";
      for $fd (3 .. 2 + $ENV{LISTEN_FDS}) {
        open(my $s, "+<&=$fd");
        $is6 = sockaddr_family(getsockname $s) == AF_INET6;
        $isTcp = unpack("i", getsockopt($s, SOL_SOCKET, SO_TYPE)) == SOCK_STREAM;
        print $isTcp ? "tcp" : "udp", $is6 ? 6 : 4;
        for (@ARGV) {
          $to = $is6 ? pack_sockaddr_in6($_, IN6ADDR_LOOPBACK) : pack_sockaddr_in($_, INADDR_LOOPBACK);
          $isOpen = $isTcp ? socket($new, sockaddr_family($to), SOCK_STREAM, 0) && connect($new, $to) : send($s, "x", 0, $to);
          print $isOpen ? " open" : " refused";
        }
        print "\n";
        next if !$isTcp || fork;
        while (accept($peer, $s)) { print $peer "hello\n"; close $peer }
        exit;
      }' "${@:2}" >"$STATE_DIRECTORY/socket"
    exec sleep infinity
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
