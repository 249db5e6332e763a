# shellcheck shell=bash
# The functions with which change-host.sh receives the files of muster's package.

# Keeps only the files that have arrived whole, and names them. Arguments: DIRECTORY NAME=SHA256...
prepare_upload() {
  local directory=$1 path
  shift
  install -d -m 0755 "$directory"
  for path in "$directory"/*; do
    if [[ -f $path && " $* " == *" ${path##*/}=$(checksum_of "$path") "* ]]; then
      echo "present=${path##*/}"
    else
      rm -rf "$path"
    fi
  done
}

checksum_of() {
  sha256sum <"$1" | cut -d ' ' -f 1
}

# Reads standard input, or with two addresses one connection from the second to the first.
# Arguments: PATH SIZE [OWN_ADDRESS SENDER_ADDRESS]
read_into_file() {
  perl -MIO::Socket::IP -e '
    my ($path, $size, $address, $sender) = @ARGV;
    my ($input, $received, $reported_at) = (\*STDIN, 0, 0);
    $| = 1;
    $SIG{ALRM} = sub { die "the file has not arrived in time\n" };
    if ($address) {
      alarm 10;
      my $server = IO::Socket::IP->new(LocalHost => $address, Listen => 8)
        or die "cannot listen at $address: $@\n";
      print "port=", $server->sockport, "\n";
      do { $input = $server->accept } until $input && $input->peerhost eq $sender;
      close $server;
    }
    open my $file, ">", $path or die "cannot write $path: $!\n";
    while ($received < $size) {
      alarm 60;
      my $wanted = $size - $received;
      my $count = sysread $input, my $piece, $wanted < 65536 ? $wanted : 65536 or last;
      print $file $piece or die "cannot write $path: $!\n";
      $received += $count;
      print "received=$received\n" if time != $reported_at;
      $reported_at = time;
    }
    close $file or die "cannot write $path: $!\n";' "$@"
}

# Arguments: PATH SHA256 SIZE [OWN_ADDRESS SENDER_ADDRESS]
receive_file() {
  local path=$1 checksum=$2
  umask 022
  if read_into_file "$path.part" "${@:3}"; then
    if [[ $(checksum_of "$path.part") == "$checksum" ]]; then
      mv "$path.part" "$path"
      return
    fi
    echo "${path##*/} has arrived incomplete or damaged: run setup again"
  fi
  rm -f "$path.part"
  return 1
}
