import type { DesiredState, Unit } from '@muster/core/model/unit';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import { decideUnitWrite } from './decide-unit-write.ts';
import type { CheckedUnitRequest, UnitWriteContext } from './decide-unit-write.ts';
import { noPlacements } from './unit-placements.ts';

const origin = { by: 'me@here' };
const old = { hash: 'old', text: 'OLD' };
const fresh = { hash: 'new', text: 'NEW' };
const everywhere = { hash: 'new', text: '[X-Fleet]\nGlobal=true\n' };

function requestOf(more: Partial<CheckedUnitRequest>): CheckedUnitRequest {
  return {
    name: 'web.service',
    template: null,
    isTemplate: false,
    content: null,
    desiredState: null,
    restart: false,
    startFailed: false,
    stop: false,
    replace: false,
    rolling: false,
    ...more,
  };
}

type More = Partial<Pick<Unit, 'name' | 'perMachine'>> & { file?: string | null };

function stored(desiredState: DesiredState, { file = 'OLD', ...more }: More = {}) {
  const revisions = { createRevision: 3, modRevision: 7 };
  const unit = { name: 'web.service', hash: 'old', desiredState, restarts: 2, ...revisions };
  return { unit: { ...unit, origin: { by: 'x' }, ...more }, file };
}

function decide(request: Partial<CheckedUnitRequest>, context: Partial<UnitWriteContext>): string {
  const decision = decideUnitWrite(requestOf(request), {
    current: null,
    template: null,
    placements: noPlacements,
    changes: new Map(),
    origin,
    requestId: 'r',
    ...context,
  });
  switch (decision.type) {
    case 'nothing':
      return 'nothing';
    case 'refused':
      return `${errorCodes[decision.problem.code][0]} ${decision.problem.message}`;
    case 'write': {
      const { expect: from, set } = decision.write;
      const mark = decision.isNewContent ? '*' : '';
      const own = Object.entries(set.perMachine ?? {}).map(
        ([id, { restarts, starts }]) => `+${id}:${restarts}/${starts}`,
      );
      const restarts = [set.restarts, ...own].join('');
      return `write@${from} ${set.hash}/${set.file}${mark} ${set.desiredState} ${restarts} ${set.origin.by}`;
    }
  }
}

const inactive = { current: stored('inactive') };
const launched = { current: stored('launched') };
const perMachine = { m1: { restarts: 3, starts: 1 }, gone: { restarts: 9, starts: 0 } };
const uneven = stored('launched', { perMachine });
const on = (holders: string[], failed: string[] = [], ended: string[] = []) => ({
  placements: { holders: new Set(holders), failed: new Set(failed), ended: new Set(ended) },
});
const service = '[Service]\nExecStart=/bin/true\n';
const instance = { name: 'web@1.service', template: 'web@.service' };
const template = { name: 'web@.service', isTemplate: true };

test.each<[string, Partial<CheckedUnitRequest>, Partial<UnitWriteContext>, string]>([
  ['a new unit is inactive', { content: fresh }, {}, 'write@0 new/NEW* inactive 0 me@here'],
  [
    'a new unit can be launched at once',
    { content: fresh, desiredState: 'launched' },
    {},
    'write@0 new/NEW* launched 0 me@here',
  ],
  [
    'restarting a new unit launches it',
    { content: fresh, restart: true },
    {},
    'write@0 new/NEW* launched 0 me@here',
  ],
  [
    'a new unit needs a file',
    { desiredState: 'launched' },
    {},
    '404 unit "web.service" does not exist, and no unit file was given',
  ],
  ['the same content changes nothing', { content: old }, inactive, 'nothing'],
  ['the same state changes nothing', { desiredState: 'launched' }, launched, 'nothing'],
  ['the name alone of an existing unit changes nothing', {}, launched, 'nothing'],
  [
    'other content is a conflict',
    { content: fresh },
    launched,
    '409 unit "web.service" exists with other content',
  ],
  [
    'replacing keeps the desired state and the restarts',
    { content: fresh, replace: true },
    launched,
    'write@7 new/NEW* launched 2 me@here',
  ],
  [
    'replacing may change the state as well',
    { content: fresh, replace: true, desiredState: 'loaded' },
    launched,
    'write@7 new/NEW* loaded 3 me@here',
  ],
  [
    'replacing by the same content changes nothing',
    { content: old, replace: true },
    launched,
    'nothing',
  ],
  [
    'a new state keeps the content',
    { desiredState: 'loaded' },
    launched,
    'write@7 old/OLD loaded 3 me@here',
  ],
  ['a restart is counted', { restart: true }, launched, 'write@7 old/OLD launched 3 me@here'],
  [
    'a restart launches a unit that is not launched',
    { restart: true },
    inactive,
    'write@7 old/OLD launched 2 me@here',
  ],
  [
    'a restart of a loaded unit is counted: something may have started it',
    { restart: true },
    { current: stored('loaded') },
    'write@7 old/OLD launched 3 me@here',
  ],
  [
    'a stop of a loaded unit is counted',
    { desiredState: 'loaded', stop: true },
    { current: stored('loaded') },
    'write@7 old/OLD loaded 3 me@here',
  ],
  [
    'a stop is counted for all machines, besides the counters of single ones',
    { desiredState: 'loaded', stop: true },
    { current: stored('loaded', { perMachine }) },
    'write@7 old/OLD loaded 12 me@here',
  ],
  [
    'loading a loaded unit does not stop it: its timer may run it',
    { desiredState: 'loaded' },
    { current: stored('loaded') },
    'nothing',
  ],
  [
    'a launched unit is stopped when it becomes loaded, and that is counted',
    { desiredState: 'loaded', stop: true },
    launched,
    'write@7 old/OLD loaded 3 me@here',
  ],
  [
    'a loaded unit that becomes inactive is stopped, because its timer may have started it',
    { desiredState: 'inactive' },
    { current: stored('loaded') },
    'write@7 old/OLD inactive 3 me@here',
  ],
  [
    'a unit that becomes inactive has to stop as well, and that is counted',
    { desiredState: 'inactive' },
    { current: uneven },
    'write@7 old/OLD inactive 12 me@here',
  ],
  [
    'an instance takes the content of its template',
    { ...instance, desiredState: 'launched' },
    { template: fresh },
    'write@0 new/NEW* launched 0 me@here',
  ],
  [
    'an instance that exists keeps its content',
    { ...instance, desiredState: 'loaded' },
    { template: fresh, current: stored('launched', { name: instance.name }) },
    'write@7 old/OLD loaded 3 me@here',
  ],
  [
    'an instance that is replaced takes the content of its template',
    { ...instance, replace: true },
    { template: fresh, current: stored('launched', { name: instance.name }) },
    'write@7 new/NEW* launched 2 me@here',
  ],
  [
    'a file in the request takes precedence over the template',
    { ...instance, content: old },
    { template: fresh },
    'write@0 old/OLD* inactive 0 me@here',
  ],
  [
    'an instance without a template is not found',
    instance,
    {},
    '404 unit "web@1.service" does not exist, nor does its template "web@.service", and no unit file was given',
  ],
  [
    'a template can be submitted',
    { ...template, content: fresh },
    {},
    'write@0 new/NEW* inactive 0 me@here',
  ],
  [
    'a template cannot be started',
    { ...template, content: fresh, desiredState: 'launched' },
    {},
    '400 cannot activate template "web@.service"',
  ],
  [
    'a template cannot be loaded',
    { ...template, content: fresh, desiredState: 'loaded' },
    {},
    '400 cannot activate template "web@.service": only one with Global=true in [X-Fleet] can be loaded, for instances that systemd starts',
  ],
  [
    'a global template can be loaded',
    { ...template, content: everywhere, desiredState: 'loaded' },
    {},
    `write@0 new/${everywhere.text}* loaded 0 me@here`,
  ],
  [
    'a loaded template must stay global',
    { ...template, content: fresh, replace: true },
    { current: stored('loaded', { name: template.name }) },
    '400 unit "web@.service": a template that is loaded needs Global=true in [X-Fleet]: add it, or unload the template first',
  ],
  [
    'a template cannot be restarted',
    { ...template, restart: true },
    { current: stored('inactive', { name: template.name }) },
    '400 cannot activate template "web@.service"',
  ],
  [
    'content that is missing in the store is an error',
    { desiredState: 'launched' },
    { current: stored('inactive', { file: null }) },
    '409 the content of unit "web.service" (old) is missing in etcd: submit it again',
  ],
  [
    'content that is missing in the store is written again',
    { content: old },
    { current: stored('inactive', { file: null }) },
    'write@7 old/OLD inactive 2 me@here',
  ],
  [
    'a restart on all machines is one more than the highest counter',
    { restart: true },
    { current: uneven },
    'write@7 old/OLD launched 12 me@here',
  ],
  [
    'a restart on one machine has its own counter, and counters of former machines are removed',
    { restart: ['m2'] },
    { current: uneven, ...on(['m1', 'm2']) },
    'write@7 old/OLD launched 2+m1:3/1+m2:1/0 me@here',
  ],
  [
    'a restart resets the counter of starts',
    { restart: ['m1'] },
    { current: uneven, ...on(['m1', 'm2']) },
    'write@7 old/OLD launched 2+m1:4/0 me@here',
  ],
  [
    'a restart on a machine without the unit is refused',
    { restart: ['m1', 'm3', 'm4'] },
    { ...launched, ...on(['m1', 'm2']) },
    '409 unit "web.service" is not on m3, m4',
  ],
  [
    'a restart on one machine is refused when the unit is not launched',
    { restart: ['m1'] },
    { current: stored('loaded'), ...on(['m1']) },
    '409 unit "web.service" is loaded, not launched: it cannot be restarted on single machines',
  ],
  [
    'a restart on one machine is refused when the unit does not exist',
    { restart: ['m1'], content: fresh },
    {},
    '404 unit "web.service" does not exist',
  ],
  [
    'a failed unit is started again only where it failed',
    { desiredState: 'launched', startFailed: true },
    { ...launched, ...on(['m1', 'm2'], ['m2']) },
    'write@7 old/OLD launched 2+m2:0/1 me@here',
  ],
  [
    'a failed unit is left alone without startFailed',
    { desiredState: 'launched' },
    { ...launched, ...on(['m1'], ['m1']) },
    'nothing',
  ],
  [
    'a running unit is left alone',
    { desiredState: 'launched', startFailed: true },
    { current: uneven, ...on(['m1']) },
    'nothing',
  ],
  [
    'a unit that was stopped on its machine is started again',
    { desiredState: 'launched', startFailed: true },
    { current: stored('launched', { file: service }), ...on(['m1', 'm2', 'm3'], ['m3'], ['m2']) },
    `write@7 old/${service} launched 2+m2:0/1+m3:0/1 me@here`,
  ],
  [
    'a oneshot that should stay active is started again',
    { desiredState: 'launched', startFailed: true },
    {
      current: stored('launched', { file: `${service}Type=oneshot\nRemainAfterExit=yes\n` }),
      ...on(['m1'], [], ['m1']),
    },
    `write@7 old/${service}Type=oneshot\nRemainAfterExit=yes\n launched 2+m1:0/1 me@here`,
  ],
  [
    'a oneshot that has finished is left alone',
    { desiredState: 'launched', startFailed: true },
    {
      current: stored('launched', { file: `${service}Type=oneshot\n` }),
      ...on(['m1'], [], ['m1']),
    },
    'nothing',
  ],
  [
    'a unit with a damaged file is left alone, because it may have finished',
    { desiredState: 'launched', startFailed: true },
    { current: stored('launched', { file: '[Service' }), ...on(['m1'], [], ['m1']) },
    'nothing',
  ],
  [
    'a loaded unit is only launched, even if it failed before',
    { desiredState: 'launched', startFailed: true },
    { current: stored('loaded'), ...on(['m1'], ['m1']) },
    'write@7 old/OLD launched 2 me@here',
  ],
  [
    'the counters of single machines stay when something else changes',
    { content: fresh, replace: true },
    { current: uneven },
    'write@7 new/NEW* launched 2+m1:3/1+gone:9/0 me@here',
  ],
])('%s', (_, request, context, expected) => {
  expect(decide(request, context)).toBe(expected);
});
