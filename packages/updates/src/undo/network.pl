# Tells a fault of this machine's network from an outage of the other machines.

sub resolve {
  my ($host, $port) = $_[0] =~ /^\[?(.*?)\]?:(\d+)\z/ or die "$_[0] is not HOST:PORT\n";
  my (undef, $found) = getaddrinfo($host, $port, { socktype => SOCK_STREAM });
  return $found ? $found->{addr} : ();
}

# Returns open, refused or silent.
sub probe {
  my ($address) = @_;
  socket my $socket, sockaddr_family($address), SOCK_STREAM, 0 or return 'silent';
  setsockopt $socket, SOL_SOCKET, SO_SNDTIMEO, pack 'q q', 2, 0;
  return 'open' if connect $socket, $address;
  return $!{ECONNREFUSED} ? 'refused' : 'silent';
}

sub gateway_address { return pack_sockaddr_in(1, inet_aton($_[0])) }

sub answers_ping {
  my ($gateway) = @_;
  my ($icmp, $echo_request) = (1, pack 'C C n n n', 8, 0, 0xf7fd, 1, 1);
  socket my $socket, AF_INET, SOCK_RAW, $icmp or return 0;
  setsockopt $socket, SOL_SOCKET, SO_RCVTIMEO, pack 'q q', 2, 0;
  connect $socket, gateway_address($gateway) or return 0;
  return send($socket, $echo_request, 0) && defined recv $socket, my $reply, 128, 0;
}

# Returns the IPv4 address from which this machine would send to another. No packet is sent.
sub source_for {
  socket my $socket, AF_INET, SOCK_DGRAM, 0 or return '';
  return connect($socket, $_[0]) ? (unpack_sockaddr_in(getsockname $socket))[1] : '';
}

sub gateways {
  my @numbers = read_file('/proc/net/route') =~ /^\S+\t\w{8}\t(?!0{8})(\w{8})\t/mg;
  my %gateways = map { (inet_ntoa(pack 'L', hex) => 1) } @numbers;
  return keys %gateways;
}

sub has_default_route {
  return 1 if read_file('/proc/net/route') =~ /^\S+\t0{8}\t/m;
  return read_file('/proc/net/ipv6_route') =~ /^0{32} 00 .* (?!lo$)\S+$/m ? 1 : 0;
}

# Names are resolved beforehand, because the update may break that. A witness is a gateway that answers
# now, on the network of the servers: one on another network would hide a broken tunnel.
sub note_network {
  my @servers = map { resolve($_) } @_;
  my %sources = map { (source_for($_) => 1) } @servers;
  my @near = grep { !@servers || $sources{ source_for(gateway_address($_)) } } gateways();
  return (
    servers => join(' ', map { unpack 'H*', $_ } @servers),
    witnesses => join(' ', grep { answers_ping($_) } splice @near, 0, 3),
    had_route => has_default_route(),
  );
}

# Returns the cause for an undo, or '' if this machine is well or the fault lies elsewhere.
sub network_fault {
  my ($state, $has_contact) = @_;
  my @servers = map { pack 'H*', $_ } split ' ', $state->{servers};
  my @witnesses = split ' ', $state->{witnesses};
  if ($has_contact) {
    return '' if $state->{quorum} > 0;
    # A single server reaches its etcd even without a network.
    return 'no-network' if $state->{had_route} && !has_default_route();
    return @witnesses && !grep({ answers_ping($_) } @witnesses) ? 'no-network' : '';
  }
  my @answers = grep { $_ ne 'silent' } map { probe($_) } @servers;
  return 'cannot-join' if grep({ $_ eq 'open' } @answers) >= $state->{quorum};
  return @answers || grep({ answers_ping($_) } @witnesses) ? '' : 'no-network';
}
