import type { UnitCheckpoint } from '@muster/core';

/** Returns the checkpoint, or a few words that say what is wrong with it. */
export function parseCheckpoint(text: string): UnitCheckpoint | string {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return 'it is not JSON';
  }
  if (typeof value !== 'object' || value === null) return 'it is not an object';
  const field = (name: string): unknown => Reflect.get(value, name);
  const [unit, bootId, hash] = [field('unit'), field('bootId'), field('hash')];
  const [answers, incarnation, restarts] = [
    field('answers'),
    field('incarnation'),
    field('restarts'),
  ];
  const starts = field('starts');
  const stay = field('stay');
  const runsWith = field('runsWith');
  const desiredState = field('desiredState');
  const pending = field('pending');
  const begins = parseBegins(field('begins'));
  const wasStarted = field('wasStarted');
  const jobResult = field('jobResult');
  if (typeof unit !== 'string' || unit === '') return 'unit is missing';
  if (typeof bootId !== 'string') return 'bootId is missing';
  if (typeof hash !== 'string') return 'hash is missing';
  if (!isCount(answers) || !isCount(incarnation) || !isCount(restarts)) {
    return 'answers, incarnation and restarts must be whole numbers';
  }
  if (starts !== undefined && !isCount(starts)) return 'starts must be a whole number';
  if (stay !== undefined && !isCount(stay)) return 'stay must be a whole number';
  if (runsWith !== undefined && typeof runsWith !== 'string') return 'runsWith must be a text';
  if (desiredState !== 'loaded' && desiredState !== 'launched') return 'desiredState is unknown';
  if (pending !== null && pending !== 'start' && pending !== 'stop' && pending !== 'restart') {
    return 'pending is unknown';
  }
  if (typeof begins === 'string') return begins;
  if (typeof wasStarted !== 'boolean') return 'wasStarted is missing';
  if (jobResult !== null && typeof jobResult !== 'string') return 'jobResult is missing';
  return {
    unit,
    bootId,
    answers,
    incarnation,
    hash,
    ...(runsWith === undefined ? {} : { runsWith }),
    desiredState,
    restarts,
    ...(starts === undefined ? {} : { starts }),
    ...(stay === undefined ? {} : { stay }),
    ...parseCredentialRevisions(value),
    pending,
    ...(begins === undefined ? {} : { begins }),
    wasStarted,
    jobResult,
  };
}

/** Returns a text if the value is not valid. */
function parseBegins(value: unknown): UnitCheckpoint['begins'] | string {
  if (value === undefined) return undefined;
  if (typeof value !== 'object' || value === null) return 'begins is not an object';
  const [hash, restarts] = [Reflect.get(value, 'hash'), Reflect.get(value, 'restarts')];
  const isRight = typeof hash === 'string' && isCount(restarts);
  if (!isRight) return 'begins has no hash or restarts';
  return { hash, restarts, ...parseCredentialRevisions(value) };
}

function parseCredentialRevisions(
  value: object,
): Pick<UnitCheckpoint, 'credentialRevision' | 'providedRevision'> {
  const credentialRevision: unknown = Reflect.get(value, 'credentialRevision');
  const providedRevision: unknown = Reflect.get(value, 'providedRevision');
  return {
    ...(isCount(credentialRevision) ? { credentialRevision } : {}),
    ...(isCount(providedRevision) ? { providedRevision } : {}),
  };
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
