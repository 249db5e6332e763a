import { checkUnitName, InvalidInputError, succeeds } from '@muster/core';
import type { ClusterSnapshot, AlertSettingsRegistry, Origin } from '@muster/core';
import type { AlertSettingsPatch } from '@muster/protocol';

type Stored = NonNullable<Awaited<ReturnType<AlertSettingsRegistry['read']>>>;

const defaultAfterMs = 60_000;
const maxUrlLength = 4000;

/**
 * Merges a request into the stored settings of notifications.
 * @throws {InvalidInputError} whose message never quotes a URL, which may be a secret
 */
export function decideNotifySettings(
  request: AlertSettingsPatch,
  stored: Stored | null,
  { units, origin }: { readonly units: ClusterSnapshot['units']; readonly origin: Origin },
): Stored {
  if (request.webhook !== undefined && request.unit !== undefined)
    throw new InvalidInputError('give either a webhook or a unit, not both');
  if (request.webhook !== undefined) assertUrl('webhook', request.webhook);
  if (request.heartbeat != null) assertUrl('heartbeat', request.heartbeat);
  if (request.unit !== undefined) assertService(request.unit, units);
  const keepsTarget = request.webhook === undefined && request.unit === undefined;
  const old = { ...stored?.settings, ...stored?.urls };
  const { webhook = null, unit = null } = keepsTarget ? old : request;
  const { heartbeat = null, format = 'json', afterMs = defaultAfterMs } = { ...old, ...request };
  if ((webhook ?? unit ?? heartbeat) === null) {
    throw new InvalidInputError(
      'nobody would be told: give a webhook, a unit or a heartbeat, or turn notifications off',
    );
  }
  const flags = { hasWebhook: webhook !== null, hasHeartbeat: heartbeat !== null };
  return {
    settings: { ...flags, unit, format, afterMs, origin, modRevision: old.modRevision ?? 0 },
    urls: { webhook, heartbeat },
  };
}

function assertUrl(what: string, text: string): void {
  if (text.length <= maxUrlLength && /^https?:\/\/\S+$/i.test(text) && URL.canParse(text))
    return assertLogin(what, new URL(text));
  throw new InvalidInputError(
    `the ${what} must be one URL that begins with https:// or http://, without blanks and with at most ${maxUrlLength} characters`,
  );
}

/** Node decodes the user and the password for each call, and fails if it cannot. */
function assertLogin(what: string, { username, password }: URL): void {
  if (succeeds(() => decodeURIComponent(`${username}:${password}`))) return;
  throw new InvalidInputError(`the user or password of the ${what} has a bare %: write it as %25`);
}

function assertService(name: string, units: ClusterSnapshot['units']): void {
  if (checkUnitName(name) !== null || !name.endsWith('.service'))
    throw new InvalidInputError('the unit must be the name of a service, such as alert.service');
  if ((units.get(name)?.desiredState ?? 'inactive') === 'inactive')
    throw new InvalidInputError(`${name} is on no machine: load it first`);
}
