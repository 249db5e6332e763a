import type { Provider } from './provider.ts';

/** The rules that refuse the outgoing connections of a test restore. */
export interface TrialRules {
  isReady(): boolean;
  /** Rejects with the reason if the rules cannot be loaded. */
  enforce(): Promise<void>;
}

/** Holds back all units while they could reach the outside world with production's secrets. */
export function trialProvider(rules: TrialRules): Provider {
  const step = () => (rules.isReady() ? null : () => rules.enforce());
  return { mayBeNeeded: () => !rules.isReady(), need: step, needForWritten: step };
}
