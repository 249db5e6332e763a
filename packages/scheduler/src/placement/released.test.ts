import { PlannedCluster } from '../testing/planned-cluster.ts';

describe.each([
  ['a.timer', '', 'MachineOf=a.timer'],
  ['a.socket', 'MachineOf=a.service', ''],
  ['a.path', 'MachineOf=a.service', 'MachineOf=a.path'],
])(
  'a machine is back with an old copy of %s, and its idle service',
  (trigger, ofTrigger, ofService) => {
    function returned(): PlannedCluster {
      const made = new PlannedCluster().machine('m1').machine('m2');
      made.unit(trigger, ofTrigger).unit('a.service', ofService, 'loaded');
      made.settle();
      made.lose('m1').applyPlan();
      made.machine('m1').state(trigger, 'm1', 'active').state('a.service', 'm1', 'inactive');
      made.applyPlan();
      return made;
    }

    test('stays there', () => {
      expect(returned().where()['a.service']).toEqual(['m1:released', 'm2']);
    });

    test('leaves when that copy has ended', () => {
      const made = returned();
      made.state(trigger, 'm1', 'inactive').applyPlan();
      expect(made.where()).toEqual({ [trigger]: ['m2'], 'a.service': ['m2'] });
    });
  },
);
