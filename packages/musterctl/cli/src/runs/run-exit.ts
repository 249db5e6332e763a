import type { ExecResult } from '@muster/core/interfaces/exec';

export interface RunExitStatus {
  readonly status: number;
  readonly message: string | null;
}

export const unknownExitStatus = 255;
const terminatedStatus = 143;

const whyStopped = {
  request: 'the run was stopped',
  timeout: 'the run was stopped, because the time of --timeout was over',
  hangup: 'the run was stopped, because it had lost its connection',
};

export function exitOfRunResult(result: ExecResult): RunExitStatus {
  switch (result.type) {
    case 'exited': {
      const { exit, stopped } = result;
      const status = exit.code === 'exited' ? exit.status : 128 + exit.status;
      if (stopped === undefined) return { status, message: null };
      // Report 143 instead of 0, as many programs exit with 0 on SIGTERM without having finished.
      return { status: status === 0 ? terminatedStatus : status, message: whyStopped[stopped] };
    }
    case 'not-started':
      return { status: 125, message: `error: ${result.reason}` };
    case 'unknown': {
      const message = `error: ${result.reason}; the result is unknown, and it is not repeated`;
      return { status: unknownExitStatus, message };
    }
  }
}
