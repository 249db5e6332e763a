# Lets GRUB boot the updated system once. Any other boot starts the old kernel, with this program as init.

my $GRUB_MENU = '/boot/grub/grub.cfg';
my $BOOT_ENTRY = '/boot/grub/custom.cfg';
my $BOOT_MARK = '# muster removes this file after the current update of packages.';
my $RESCUE_OPTIONS = "panic=5 init=$HOME/run LD_LIBRARY_PATH=$RUNTIME";
my $SECURE_BOOT = '/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c';

sub has_grub { return -e $GRUB_MENU && read_file('/proc/cmdline') =~ /^BOOT_IMAGE=/ ? 1 : 0 }
sub is_rescue_boot { return index(read_file('/proc/cmdline'), "init=$HOME/run") >= 0 }
sub owns_boot_entry { return index(read_file($BOOT_ENTRY), $BOOT_MARK) == 0 }

# Returns the commands "linux" and "initrd" of the default entry, if that is the first and a plain one.
sub default_commands {
  my $menu = read_file($GRUB_MENU);
  return unless $menu =~ /^\s*set default="0"$/m && $menu =~ /^\s*source \S+custom\.cfg/m;
  return if $menu =~ /superusers/;
  my ($entry) = $menu =~ /^menuentry (.*?)^\}/ms or return;
  my ($linux) = $entry =~ m{^\s*(linux\s+/boot/.*)}m or return;
  my ($initrd) = $entry =~ m{^\s*(initrd\s+/boot/.*)}m;
  return ($linux, $initrd // 'true');
}

# GRUB has to write down that it has used the one attempt, which it cannot on RAID or LVM.
sub is_on_plain_ext4 {
  my ($number) = read_file('/proc/self/mountinfo') =~ m{^\d+ \d+ (\S+) / / .* - ext4 }m or return 0;
  my $disk = "/sys/dev/block/$number";
  return -e "$disk/partition" && realpath($disk) !~ m{/virtual/block/} && device('/boot/grub') == device('/');
}

# Returns the options of the running kernel on the layouts that `scripts/vm undo` covers, and else ''.
sub boot_options {
  return '' unless $ARCHITECTURE eq 'x86_64' && read_file('/etc/os-release') =~ /^ID=debian$/m;
  my $line = read_file('/proc/cmdline') =~ s/\Q$TREE\E| \Q$RESCUE_OPTIONS\E//gr;
  my ($options) = $line =~ m{^BOOT_IMAGE=/boot/vmlinuz-\Q$KERNEL\E ([\w =.,:/@+-]+)$} or return '';
  return '' if $options =~ /(^| )(init=|-- )/ || read_file($SECURE_BOOT) =~ /\x01\z/;
  return '' if grep { !-f } "/boot/vmlinuz-$KERNEL", "/boot/initrd.img-$KERNEL", '/usr/sbin/mkinitramfs';
  return '' if (-e $BOOT_ENTRY && !owns_boot_entry()) || read_file('/boot/grub/grubenv') =~ /^next_entry=./m;
  return default_commands() && is_on_plain_ext4() ? $options : '';
}

# The argument has GRUB's commands that come before those for the old kernel.
sub write_boot_entry {
  my $attempt = shift // '';
  my ($options, $kernel) = @{ load('state') }{qw(boot_options kernel)};
  return if !$options || (-e $BOOT_ENTRY && !owns_boot_entry());
  write_file($BOOT_ENTRY, <<"END");
$BOOT_MARK
if [ -f $HOME/run -a -f $TREE/boot/vmlinuz-$kernel ]; then
  menuentry 'muster: try the update once, or undo it' --id muster-update {
$attempt
    linux $TREE/boot/vmlinuz-$kernel $options $RESCUE_OPTIONS
    initrd $TREE/boot/initrd.img-$kernel
  }
  if [ "\$boot_once" != true ]; then set default=muster-update; fi
fi
END
  checkpoint_journal();
}

sub permit_one_boot {
  return unless load('state')->{boot_options};
  my ($linux, $initrd) = default_commands() or return remove_boot_entry();
  update_state(tried => $linux);
  write_file("$HOME/grubenv", substr "# GRUB Environment Block\nmuster_tried=0\n" . '#' x 1024, 0, 1024);
  # With panic=, the kernel and the initrd reboot instead of waiting at the console.
  # If UEFI refuses the kernel, "boot" returns, and loading another one would crash GRUB.
  write_boot_entry(<<"END");
    load_env -f $HOME/grubenv muster_tried
    if [ "\$muster_tried" = 0 ]; then
      set muster_tried=1
      if save_env -f $HOME/grubenv muster_tried; then
        if $linux panic=5; then
          if $initrd; then boot; reboot; fi
        fi
      fi
    fi
END
}

# GRUB does not read the journal of ext4, so after a power cut it would miss even changes that were
# synced. The ioctl is EXT4_IOC_CHECKPOINT, which writes them to their places.
sub checkpoint_journal {
  sync_disks();
  open my $root, '<', '/' or die "/: $!\n";
  my $flags = pack 'L', 0;
  ioctl $root, 0x4004662b, $flags or warn "cannot flush the journal of /: $!\n";
}

# Without the entry, the next boot would be that of a new kernel which has failed.
sub needs_boot_entry {
  return 0 unless is_rescue_boot() && owns_boot_entry();
  my ($linux) = default_commands() or return 0;
  return $linux eq (load('state')->{tried} // '') && $linux !~ /vmlinuz-\Q$KERNEL\E\s/;
}

sub remove_boot_entry {
  return unless owns_boot_entry();
  unlink $BOOT_ENTRY or die "$BOOT_ENTRY: $!\n";
  checkpoint_journal();
}

sub reboot_at_once {
  eval { sync_disks(); 1 } or warn $@;
  syscall $SYSCALLS->{reboot}, 0xfee1dead, 0x28121969, 0x1234567, 0;
}

# If the undo is refused or fails, the old kernel with the present files is the best that is left.
sub run_as_init {
  my ($root, $remount_writable) = ('/', 32);
  syscall $SYSCALLS->{mount}, 0, $root, 0, $remount_writable, 0;
  eval {
    if (undo(-e "$HOME/grubenv" ? 'boot-failed' : 'interrupted')) {
      remove_boot_entry();
      checkpoint_journal();
      reboot_at_once();
    }
    1;
  } or warn $@;
  delete $ENV{LC_ALL};
  exec '/sbin/init' or die "/sbin/init: $!\n";
}
