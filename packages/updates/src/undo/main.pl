# The verbs of the undo program:
#   ability [SERVERS]
#              prints what this machine could undo
#   protect [--no-boot-entry] [--needs-room] ID QUORUM SERVERS STICKY-UNITS COMMAND...
#              keeps the old files, runs the command, and ends with its status. Spaces separate the
#              items of the two lists. With --needs-room, it gives up if the old files do not fit.
#   programs UNIT...
#              prints the programs of each unit
#   status     prints the state of the kept update
#   undo       puts the old files back unless that is refused, and does not reboot
#   finish     carries out an undo that was deferred to the shutdown
#   discard    removes all that `protect` has made
#   guard      is the guard's main process

# Prints a line of NAME VALUE for each field that has a value.
sub print_fields {
  my %fields = @_;
  print "$_ ", join(' ', split ' ', $fields{$_}), "\n" for grep { length $fields{$_} } sort keys %fields;
}

sub print_ability {
  my ($servers) = @_;
  my ($code, $detail) = keep_refusal();
  print_fields(refusal => $code, detail => $detail, 'boots-once' => !$code && boot_options() ? 'yes' : 'no');
  print_fields(warning => network_warning({ note_network(split ' ', $servers) })) if defined $servers && !$code;
}

sub print_status {
  my $state = load('state');
  my $phase = $state->{phase} // return;
  # Only the reboot is missing, which the leader permits in this state.
  return print_fields(%$state{qw(id cause)}, state => 'undone') if is_deferred();
  my ($code, $detail) = $phase eq 'kept' ? undo_refusal() : @$state{qw(refusal detail)};
  # This takes no lock, so an undo that has begun meanwhile could look like a run of dpkg.
  return print_status() if phase() ne $phase;
  $phase = 'rebooted' if $phase eq 'undone' && $state->{boot} ne boot_id();
  print_fields(%$state{qw(id cause error)}, state => $phase, refusal => $code, detail => $detail);
  print_fields(warning => network_warning($state)) if $phase eq 'kept';
}

sub discard {
  die "an undo is under way\n" if phase() eq 'undoing' && !undo_refusal();
  remove_boot_entry();
  unlink "$HOME/state", "$HOME/run";
  remove_guard();
  remove_tree($HOME);
}

# Returns the code and the detail of a refusal, or nothing once all is ready for the installation.
sub prepare {
  my ($id, $quorum, $servers, $sticky_units, $leaves_boot_loader) = @_;
  my $dpkg = lock_dpkg(600);
  my @refusal = keep_refusal();
  return @refusal if @refusal;
  mkdir $HOME, 0700 or die "$HOME: $!\n";
  install_guard();
  keep_files() or return 'no-space';
  reserve_space();
  keep_program();
  update_state(
    phase => 'installing',
    id => $id,
    boot => boot_id(),
    kernel => $KERNEL,
    has_grub => has_grub(),
    boot_options => $leaves_boot_loader ? '' : boot_options(),
    mounts => join(' ', grep { mount_points()->{$_} } qw(/boot /opt /usr/local)),
    quorum => $quorum,
    note_network(split ' ', $servers),
    note_sticky_units(split ' ', $sticky_units),
  );
  write_boot_entry();
  start_guard();
  # Fingerprints have whole seconds, and each change by the update has to get another one.
  sleep 1;
  return;
}

sub protect {
  my $leaves_boot_loader = ($_[0] // '') eq '--no-boot-entry' && shift;
  my $needs_room = ($_[0] // '') eq '--needs-room' && shift;
  my ($id, $quorum, $servers, $sticky_units, @command) = @_;
  die "protect needs ID QUORUM SERVERS STICKY-UNITS COMMAND\n" unless @command;
  my $lock = lock_state();
  discard();
  my ($code, $detail) = eval { prepare($id, $quorum, $servers, $sticky_units, $leaves_boot_loader) };
  ($code, $detail) = ('keep-failed', $@) if $@;
  if ($code) {
    print "this update cannot be undone: $code\n";
    discard();
    mkdir $HOME, 0700;
    my @cause = $needs_room && $code eq 'no-space' ? (cause => $code) : ();
    eval { update_state(phase => 'unprotected', id => $id, refusal => $code, detail => $detail // '', @cause); 1 } or warn $@;
    die "nothing is installed, because the old files do not fit\n" if @cause;
  }
  # If a package's script hangs, this process ends, systemd kills dpkg, and the guard takes over.
  alarm 2 * 3600 unless $code;
  my $status = system { $command[0] } @command;
  alarm 0;
  unless ($code) {
    record_changes();
    permit_one_boot() if $status == 0;
  }
  exit($status == 0 ? 0 : $status >> 8 || 1);
}

# Other programs have to use the system's libraries.
delete $ENV{LD_LIBRARY_PATH};
$ENV{LC_ALL} = 'C';
STDOUT->autoflush(1);
# The reader of the output may be a musterd that has ended.
$SIG{PIPE} = sub { };
chdir '/' or die "/: $!\n";
run_as_init() if $$ == 1 && is_rescue_boot();

my %verbs = (
  ability => \&print_ability,
  protect => \&protect,
  programs => sub { print_fields(map { ($_ => join ' ', programs_of($_)) } @_) },
  status => \&print_status,
  guard => \&guard,
  undo => sub {
    my $lock = lock_state();
    undo('ordered') unless is_deferred();
  },
  finish => sub {
    my $lock = lock_state();
    undo('ordered') if is_deferred();
  },
  discard => sub {
    die "an installation is under way\n" if phase() eq 'installing';
    my $lock = lock_state();
    return discard() unless needs_boot_entry();
    remove_guard();
    print "the old kernel and files stay, because GRUB's default is still the kernel that has failed\n";
  },
);
my $verb = $verbs{ shift(@ARGV) // '' } or die 'the verbs are: ' . join(', ', sort keys %verbs) . "\n";
$verb->(@ARGV);
