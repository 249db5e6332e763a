import { CheckerFixture } from './checker-fixture.ts';

const unit = 'plain1.service';

/** Returns a cluster in which the unit runs, also according to the store. */
function running(): CheckerFixture {
  const planted = new CheckerFixture();
  const kinds = planted.repertoire.specs.get(unit)?.map(({ kind }) => kind);
  expect(kinds).toEqual(['service', 'service', 'service']);
  planted.running('m1', unit);
  planted.put(`state/m1/${unit}`, { activeState: 'active' });
  return planted;
}

/** Stops the unit without muster, and writes its new state to the store. */
function stopByHand(planted: CheckerFixture): void {
  planted.checker.stateChanged('m1', unit, 'inactive');
  planted.put(`state/m1/${unit}`, { activeState: 'inactive' });
  planted.now += 5_000;
}

function start(planted: CheckerFixture): void {
  planted.requests.begin(unit, 'start')();
  planted.now += 5_000;
}

test.each<[string, string[], (planted: CheckerFixture) => void]>([
  [
    'a unit that was stopped without muster stays down after a request to start it',
    [`a client started ${unit} 5000 ms ago, and it is still down on m1`],
    (p) => {
      stopByHand(p);
      start(p);
    },
  ],
  [
    'a unit on an absent machine stays down after a request to start it',
    [`a client started ${unit} 5000 ms ago, and it is still down on m1`],
    (p) => {
      stopByHand(p);
      p.commit({ 'machine/m1': null, [`state/m1/${unit}`]: null }, null);
      start(p);
    },
  ],
  [
    'the unit is started',
    [],
    (p) => {
      stopByHand(p);
      start(p);
      p.start('m1', unit);
    },
  ],
  [
    'the unit is started and ends again',
    [],
    (p) => {
      stopByHand(p);
      start(p);
      p.start('m1', unit);
      p.now += 1_000;
      p.checker.stateChanged('m1', unit, 'inactive');
    },
  ],
  [
    'muster has not confirmed the request',
    [],
    (p) => {
      stopByHand(p);
      p.requests.begin(unit, 'start');
    },
  ],
  [
    'there was another request since',
    [],
    (p) => {
      stopByHand(p);
      start(p);
      p.requests.begin(unit, 'other');
    },
  ],
  [
    'the store did not show yet that the unit was down',
    [],
    (p) => {
      p.checker.stateChanged('m1', unit, 'inactive');
      p.now += 10;
      start(p);
    },
  ],
  [
    'a loaded unit that its timer started runs on after a request to stop it',
    [`a client stopped ${unit} 5000 ms ago, and it still runs on m1`],
    (p) => {
      p.submit(unit, 'loaded');
      p.requests.begin(unit, 'stop')();
      p.now += 5_000;
    },
  ],
  [
    'the unit has ended and its timer starts it again',
    [],
    (p) => {
      p.submit(unit, 'loaded');
      p.requests.begin(unit, 'stop')();
      p.checker.stateChanged('m1', unit, 'inactive');
      p.now += 5_000;
      p.checker.stateChanged('m1', unit, 'active');
    },
  ],
])('%s: %j', (_name, expected, plant) => {
  const planted = running();
  plant(planted);
  expect(planted.requests.differences(planted.checker).map(({ seen }) => seen)).toEqual(expected);
});
