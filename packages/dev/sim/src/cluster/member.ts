/**
 * `refusing`: the machine answers, but no process listens. A member that is `off` or `paused` is
 * silent, and only a paused one keeps its connections.
 */
type MemberState = 'running' | 'paused' | 'refusing' | 'off';

/** The process of one member of etcd. */
export class SimMember {
  /** The id of its machine. */
  readonly id: string;
  state: MemberState = 'running';
  /** Grows when the process ends. A connection belongs to one run. */
  run = 1;

  constructor(id: string) {
    this.id = id;
  }

  get hasEnded(): boolean {
    return this.state === 'refusing' || this.state === 'off';
  }

  end(state: 'refusing' | 'off'): void {
    this.state = state;
    this.run += 1;
  }
}
