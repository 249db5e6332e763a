# Reports calls of functions that do not exist, which Perl itself notices only when it gets to them:
#   perl -I scripts/source-rules -MUndefinedCalls -wc PROGRAM
# It searches the compiled code of the program, which does not run, and prints a warning for each call.
package UndefinedCalls;

use strict;
use warnings;
use B qw(OPf_KIDS);
use IO::File;

my $FUNCTION_LOOKUP = B::opnumber('rv2cv');
# The file and line of the statement that is being checked.
my $place = '';

# A Perl with threads keeps an operand in the pad, which is the function's array of variables and
# constants. One without threads keeps it in the op.
sub glob_of {
  my ($op, $pad) = @_;
  return $op->isa('B::PADOP') ? $pad->[$op->padix] : $op->sv;
}

sub method_name_of {
  my ($op, $pad) = @_;
  return ($op->targ ? $pad->[$op->targ] : $op->meth_sv)->PV;
}

# Both `name(...)` and `\&name` compile to a lookup. If the optimizer has removed it, the op is called
# "null", and has its former type in `targ`.
sub check_function {
  my ($op, $pad) = @_;
  my $type = $op->name eq 'null' ? $op->targ : $op->type;
  return unless $type == $FUNCTION_LOOKUP;

  my $operand = $op->first;
  $operand = $operand->first while $operand->name eq 'null' && $operand->flags & OPf_KIDS;
  return unless $operand->name eq 'gv';

  # Anything but a glob is a direct reference to a function that exists.
  my $glob = glob_of($operand, $pad);
  return unless $glob->isa('B::GV');

  my $name = $glob->STASH->NAME . '::' . $glob->NAME;
  warn "Undefined function $name at $place.\n" unless defined &$name;
}

# Perl reads `misspelt $argument` as a call of a method. File handles are the program's only objects.
sub check_method {
  my ($op, $pad) = @_;
  return unless $op->name eq 'method_named';

  my $name = method_name_of($op, $pad);
  warn "Undefined method $name at $place.\n" unless IO::File->can($name);
}

sub check_tree {
  my ($op, $pad) = @_;
  return unless $$op;

  $place = $op->file . ' line ' . $op->line if $op->isa('B::COP');
  check_function($op, $pad);
  check_method($op, $pad);

  # The replacement of s///e is not among the children.
  check_tree($op->pmreplroot, $pad) if $op->name eq 'subst';
  return unless $op->flags & OPf_KIDS;
  for (my $child = $op->first; $$child; $child = $child->sibling) {
    check_tree($child, $pad);
  }
}

sub check_code {
  my ($code, $root) = @_;
  my @pad = $code->PADLIST->ARRAYelt(1)->ARRAY;
  check_tree($root, \@pad);

  # The pad also has the anonymous functions that this code defines.
  check_code($_, $_->ROOT) for grep { $_->isa('B::CV') } @pad;
}

CHECK {
  check_code(B::main_cv(), B::main_root());

  for my $name (grep { defined &{"main::$_"} } sort keys %main::) {
    my $code = B::svref_2object(\&{"main::$name"});
    my $is_imported = $code->XSUB || !$code->STASH->isa('B::HV') || $code->STASH->NAME ne 'main';
    check_code($code, $code->ROOT) unless $is_imported;
  }
}

1;
