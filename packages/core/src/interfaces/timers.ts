import type { TimerState } from '../model/timer.ts';

/** A timer as systemd reports it. Stopping it erases its triggers and a successful last run. */
export interface TimerReading extends TimerState {
  /** The unit that the timer starts. */
  readonly job: string;
}

/** The timers of this machine's systemd. Times are as in `TimerState`. */
export interface Timers {
  /** Returns null if systemd cannot describe the timer. */
  read(name: string): Promise<TimerReading | null>;
  /** Whether the job was started over D-Bus since `read`. Listing units would miss a short run. */
  wasJobRequested(name: string, job: string): boolean;
  /** Returns the time of the `Persistent=` stamp file, if any, without calling systemd. */
  stamp(name: string): number | undefined;
  /** Sets the stamp file, unless it is newer. systemd reads it when the timer starts. */
  raiseStamp(name: string, at: number): Promise<void>;
}
