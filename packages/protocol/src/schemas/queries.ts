import * as Type from '@sinclair/typebox';
import { quoted } from './quoted.ts';
import { machineId } from './requests.ts';
import { enumOf, optionalString, optionalUint } from './schema.ts';

/** The parameters that follow the `?` of a URL. All of them are optional. */

const printable = /^[^\p{Cc}]{1,512}$/u;
Type.FormatRegistry.Set('search-text', (text) => printable.test(text));

const journalTime = Type.Optional(
  Type.String({
    description: 'A time in the syntax of journalctl(1).',
    pattern: '^[\\w:+.@ /-]{1,64}$',
    fault: (value: unknown) => `${quoted(value)} is not a time as journalctl(1) takes it`,
  }),
);

/** A parameter that is `true` or `false`, and false if it is absent. */
export function switchParameter(description: string) {
  const fault = (value: unknown) => `must be true or false, not ${quoted(value)}`;
  return Type.Optional(enumOf(['true', 'false'], { description, default: 'false', fault }));
}

export const journalQuery = Type.Object({
  lines: Type.Optional(
    Type.String({
      description: 'How many of the latest lines to return, or `all`.',
      pattern: '^(all|\\d{1,9})$',
      default: '10',
      fault: (value: unknown) => `must be a number or "all", not ${quoted(value)}`,
    }),
  ),
  follow: switchParameter('`true`: the response continues with new lines.'),
  output: Type.Optional(
    Type.String({
      description: 'An output format of journalctl(1).',
      pattern: '^[a-z][a-z-]{0,31}$',
      default: 'short',
      fault: (value: unknown) => `${quoted(value)} is not an output format of journalctl(1)`,
    }),
  ),
  until: journalTime,
  invocation: Type.Optional(
    Type.String({
      description: 'Only the entries of the run with this invocation id.',
      pattern: '^[0-9a-f]{32}$',
      fault: () => 'must be 32 hex digits',
    }),
  ),
  grep: Type.Optional(
    Type.String({
      description: 'A pattern for `journalctl --grep`.',
      format: 'search-text',
      fault: () => 'must be 1 to 512 printable characters',
    }),
  ),
  since: journalTime,
});

export const unitStatusQuery = Type.Object({
  machine: Type.Optional<Type.TString>({
    ...machineId,
    description: 'A machine ID. It is required if the unit is on several machines.',
  }),
});

/** The query parameters of `GET /v1/machines/{id}/drain`. */
export const drainQuery = Type.Object({
  force: switchParameter('`true`: returns what a forced drain would do.'),
});

/** The query parameters of `GET /v1/machines/{id}/reboot`. */
export const rebootQuery = Type.Object({
  ...drainQuery.properties,
  with: optionalString(
    'The IDs of other machines that would be rebooted too, separated by commas.',
  ),
});

export const listFreshnessQuery = Type.Object({
  afterRevision: optionalUint(
    'The response is at least as new as this revision, or has status 503 after 5 s.',
  ),
  newerThan: optionalUint(
    'Delays the response until etcd has changed since this revision, for at most 20 s.',
  ),
});

export const incrementalListQuery = Type.Object({
  ...listFreshnessQuery.properties,
  since: optionalUint(
    'The `revision` of an earlier response. Only changes are sent, if musterd still knows them.',
  ),
});

/** These are no fields of the body, because the previous release refuses a field that it lacks. */
export const projectApplyQuery = Type.Object({
  defaults: switchParameter(
    '`true`: without `prune` and `atomic`, the request prunes and rolls back as `musterctl apply` does by default.',
  ),
  overlays: optionalString(
    'With `defaults`: the names of the overlays and profiles of `units`, separated by `/`.',
  ),
});
