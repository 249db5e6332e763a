import type { JobEnd } from '@muster/core/interfaces/systemd';

/** A job that was requested from the fake. */
export interface RequestedJob {
  readonly type: JobEnd['type'];
  readonly unit: string;
}

/** Called at once for every event, whatever caused it. Its methods must not throw. */
export interface FakeObserver {
  /** The program of a unit begins, with this unit file, whoever has started it. */
  ran?(unit: string, text: string): void;
  /** The active state of a unit has changed. A reboot makes all units `inactive`. */
  readonly state: (unit: string, activeState: string) => void;
  /** A job was accepted. Calls of `state` show its effect. */
  readonly asked: (job: RequestedJob) => void;
}
