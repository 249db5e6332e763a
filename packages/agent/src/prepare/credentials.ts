import { mayRequestCredentials } from '@muster/core/unit-file/named-credentials';
import { credentialsNeededBy } from '../credentials/credential-controller.ts';
import type { CredentialInstaller } from '../credentials/credential-controller.ts';
import { credentialsCreatedAtStart } from '../credentials/made-at-start.ts';
import type { Provider } from './provider.ts';

/** Installs the present values of the credentials that a unit names. */
export function credentialProvider(controller: CredentialInstaller): Provider {
  return {
    controller,
    onChange: (listener) => controller.onChange(listener),
    expires: true,
    mayBeNeeded: mayRequestCredentials,
    need: ({ unit, job, checkpoint, isHealing }, { text, isRunning }) => {
      // A launched unit that keeps running, or is healed, already has its credentials.
      const runsOn = isRunning && job !== 'restart';
      if (isHealing || (runsOn && checkpoint?.desiredState === 'launched')) return null;
      const named = credentialsNeededBy(unit, text);
      if (named.length === 0) return null;
      return async (attempt) => {
        // A running unit needs all credentials now: its next start might not create a missing one.
        const made = isRunning ? new Set<string>() : credentialsCreatedAtStart(unit, text);
        const required = checkpoint?.credentialRevision ?? 0;
        attempt.providedRevision = await controller.provide(named, required, made);
      };
    },
  };
}
