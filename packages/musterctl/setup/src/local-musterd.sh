# shellcheck shell=bash
# Asks the musterd of this host.

# A musterd without an agent is not among the cluster's machines, so only it can tell that it works.
works_without_agent() {
  perl -MIO::Socket::UNIX -e '
    alarm 5;
    my $socket = IO::Socket::UNIX->new("/run/muster/muster.sock") or exit 1;
    print $socket "GET /v1/version HTTP/1.0\r\n\r\n";
    exit(join("", <$socket>) !~ /"hasAgent":false/)' &&
    musterctl --timeout 5 list-machines &>/dev/null
}
