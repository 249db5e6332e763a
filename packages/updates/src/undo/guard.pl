# The guard undoes the update and reboots if the leader can no longer order that.

my $GUARD = 'muster-update-guard.service';
my $GUARD_FILE = "/etc/systemd/system/$GUARD";
my $GUARD_LINK = "/etc/systemd/system/sysinit.target.wants/$GUARD";
my $PATIENCE = ($ENV{MUSTER_GUARD_SECONDS} // '') =~ /^([1-9]\d*)\z/ ? $1 : 600;
my $CONTACT_SECONDS = 20;

# The unit is not in muster's package, because the update may replace that. It starts early, so that
# it also runs when the boot ends in emergency mode.
sub install_guard {
  make_directories(parent($GUARD_LINK));
  write_file($GUARD_FILE, <<"END");
[Unit]
Description=muster: undo the package update if this machine stays broken
ConditionPathExists=$HOME/run
DefaultDependencies=no
IgnoreOnIsolate=yes
After=systemd-remount-fs.service
StartLimitIntervalSec=0

[Service]
Environment=LD_LIBRARY_PATH=$RUNTIME LC_ALL=C
ExecStart=$HOME/run guard
SyslogIdentifier=muster-update-guard
Restart=on-failure
RestartSec=10s
OOMScoreAdjust=-900
END
  symlink "../$GUARD", $GUARD_LINK or die "$GUARD_LINK: $!\n";
}

sub start_guard {
  systemctl('daemon-reload');
  systemctl('restart', $GUARD);
}

sub remove_guard {
  return unless unlink $GUARD_LINK, $GUARD_FILE;
  # A guard that cannot be stopped ends when it finds no state.
  eval { systemctl('stop', $GUARD); systemctl('daemon-reload'); 1 } or warn $@;
}

# musterd writes the uptime and its sticky units for as long as it reaches etcd.
sub last_contact {
  my ($at, @sticky) = split ' ', read_file("$RUN/contact");
  return { at => $at, sticky => \@sticky };
}

sub has_contact {
  my $at = last_contact()->{at};
  return $at && uptime() - $at < $CONTACT_SECONDS;
}

# A musterd that keeps crashing may look well in between.
my ($restarts, $crashed_at);

sub has_just_crashed {
  my $count = unit_property('musterd.service', 'NRestarts') || 0;
  $crashed_at = uptime() if $count > ($restarts // $count);
  $restarts = $count;
  return $crashed_at && uptime() - $crashed_at < $PATIENCE / 5;
}

sub own_fault {
  my ($state) = @_;
  my $contact = last_contact()->{at};
  my $musterd = unit_property('musterd.service', 'ActiveState');
  # Somebody has stopped a musterd that worked on the updated system.
  return '' if $musterd eq 'inactive' && $contact && $state->{boot} ne boot_id();
  return 'musterd-down' if $musterd ne 'active' || has_just_crashed();
  return network_fault($state, has_contact());
}

sub reboot {
  print "rebooting\n";
  # SIGRTMIN+5 asks systemd for an orderly reboot, without systemctl or D-Bus.
  kill POSIX::SIGRTMIN() + 5, 1;
  sleep 600;
  reboot_at_once();
}

# Returns end, reboot or wait. A fault is overdue when it has lasted for the guard's whole patience.
sub guard_step {
  my ($fault, $is_overdue) = @_;
  my $lock = lock_state();
  my $state = load('state');
  my $phase = $state->{phase} // return 'end';
  return 'end' if $phase eq 'unprotected';
  my $has_rebooted = $state->{boot} ne boot_id();
  if ($phase eq 'undone') {
    remove_boot_entry();
    # While the leader can be reached, it decides when the cluster can spare this machine.
    return $is_overdue || ($state->{cause} ne 'ordered' && !has_contact()) ? 'reboot' : 'wait' unless $has_rebooted;
    remove_tree($TREE, "$HOME/reserve");
    return 'end';
  }
  # An installation or an undo that still ran would hold the lock.
  return undo('interrupted') && !has_contact() ? 'reboot' : 'wait' if $phase ne 'kept';
  if (!$state->{sticky_ran} && (my $unit = sticky_unit_that_ran())) {
    update_state(sticky_ran => $unit);
  }
  if ($has_rebooted && !$fault && owns_boot_entry() && !is_rescue_boot()) {
    remove_boot_entry();
    print "the updated system has booted, and is GRUB's default now\n";
  }
  # After a refusal the machine is left to the person who repairs it.
  return 'wait' if !$is_overdue || $state->{cause};
  return 'reboot' if undo($fault);
  # The old kernel may bring the machine back, and does no harm to data.
  return owns_boot_entry() && $KERNEL ne $state->{kernel} ? 'reboot' : 'wait';
}

sub guard {
  # The time begins when the installation has released the lock.
  lock_state();
  my ($well_at, $reported) = (uptime(), '');
  while (1) {
    my $state = load('state');
    return unless $state->{boot};
    my $fault = own_fault($state);
    $well_at = uptime() unless $fault;
    print $fault ? "fault: $fault; the limit is $PATIENCE s\n" : "the fault has ended\n" if $fault ne $reported;
    $reported = $fault;
    my $next = guard_step($fault, $fault && uptime() - $well_at >= $PATIENCE);
    return if $next eq 'end';
    return reboot() if $next eq 'reboot';
    sleep 5;
  }
}
