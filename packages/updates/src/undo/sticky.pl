# Finds out whether a sticky unit has run a new version of its program, which may have converted its data.

my $ETCD_UNIT = 'muster-etcd.service';
my $ETCD = '/usr/lib/muster/etcd';
# The programs of these packages only start or accompany a unit's own program.
my @HELPER_PACKAGES = qw(bash dash coreutils rust-coreutils util-linux systemd muster podman conmon crun runc);
my $helper_files;

sub start_time { return unit_property($_[0], 'ExecMainStartTimestampMonotonic') }
sub etcd_series { return -x $ETCD && (output_of($ETCD, '--version') // '') =~ /(\d+\.\d+)/ ? $1 : '' }

# Returns the files that a unit executes or names as arguments, which includes scripts and archives.
sub programs_of {
  my ($unit) = @_;
  my @paths = unit_property($unit, 'ExecStart') =~ m{[ =](/\S+)}g;
  for my $process (grep { m{/\d+\z} } entries('/proc')) {
    # The process may end at any moment.
    next unless eval { read_file("$process/cgroup") =~ m{/\Q$unit\E(/|$)}m };
    # The paths of a container are not those of this machine.
    next if join(' ', (stat "$process/root/usr")[0, 1]) ne join(' ', (stat '/usr')[0, 1]);
    push @paths, (readlink("$process/exe") // '') =~ s/(\.dpkg-\w+)? \(deleted\)\z//r;
    push @paths, split /\0/, eval { read_file("$process/cmdline") } // '';
  }
  my %programs = map { ((realpath($_) // $_) => 1) } grep { m{^/(usr|opt|s?bin|lib)/.*\z} && !-d } @paths;
  $helper_files //= [map { split /\n/, read_file("/var/lib/dpkg/info/$_.list") } @HELPER_PACKAGES];
  delete @programs{ map { ($_, "/usr$_") } @$helper_files };
  return keys %programs;
}

# The programs are noted beforehand, because a new version may crash before anybody sees it run.
sub note_sticky_units {
  store('sticky', { map { ($_ => join "\n", start_time($_) || 0, programs_of($_)) } @_ });
  return (etcd_series => etcd_series(), etcd_start => -x $ETCD ? start_time($ETCD_UNIT) : '');
}

sub has_started_since {
  my ($unit, $earlier) = @_;
  my $start = start_time($unit);
  return $start && $start ne $earlier;
}

sub sticky_unit_that_ran {
  return '' unless -d '/run/systemd/system';
  my ($state, $after) = map { load($_) } qw(state after);
  my %units = (map({ ($_ => 0) } @{ last_contact()->{sticky} }), %{ load('sticky') });
  for my $unit (sort keys %units) {
    my ($start, @programs) = split /\n/, $units{$unit};
    next unless has_started_since($unit, $start);
    return $unit if grep { exists $after->{$_} } @programs, programs_of($unit);
  }
  return '' unless $after->{$ETCD} && has_started_since($ETCD_UNIT, $state->{etcd_start});
  my $series = etcd_series();
  return $series && $series ne $state->{etcd_series} ? $ETCD_UNIT : '';
}
