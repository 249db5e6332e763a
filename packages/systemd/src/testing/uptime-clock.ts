import { readFileSync } from 'node:fs';
import type { Clock } from '@muster/core/runtime/clock';
import { realClock } from '../../../registry/src/store/real-clock.ts';

/** The real clock, counted from the boot: the lease guard compares deadlines with /proc/uptime. */
export const uptimeClock: Clock = {
  ...realClock(),
  monotonic: () => Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1_000,
};
