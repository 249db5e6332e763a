// Passes connections on without delay, between a network namespace and unix sockets. The argument is
// a list of `Forward` in JSON. It prints a line when it listens, and ends with its input.
import { noLink, SlowLink } from '@muster/lab/slow-link';
import type { LinkAddress } from '@muster/lab/slow-link';

export interface Forward {
  readonly at: LinkAddress;
  readonly to: LinkAddress;
}

const forwards: readonly Forward[] = JSON.parse(process.argv[2] ?? '[]');
const relay = new SlowLink(noLink);
process.stdin.on('end', () => process.exit()).resume();
void Promise.all(forwards.map(({ at, to }) => relay.forward(to, at))).then(() =>
  process.stdout.write('listening\n'),
);
