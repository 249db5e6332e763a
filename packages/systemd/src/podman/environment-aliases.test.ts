import { optionValues } from '@muster/core/unit-file/parser';
import { withEnvironmentAliases } from './environment-aliases.ts';

const variables = '[Service]\nEnvironment=MUSTER_ENV=qa MUSTER_PREFIX=qa-\n';
const named = 'ContainerName=qa-db\nNetwork=';
const file = 'qa-a.network\n[X-File qa-a.network Network]\nNetworkName=';

function networks(unit: string, lines: string, section = 'Container', service = variables) {
  const text = `[${section}]\n${lines}\n${service}`;
  return optionValues(withEnvironmentAliases(`${unit}.service`, text), section, 'Network');
}

test.each([
  ['qa-x', `${named}qa-a`, 'qa-a:alias=db'],
  ['qa-x', 'ContainerName=%p-1\nNetwork="qa-a:ip=10.1.1.1"', 'qa-a:ip=10.1.1.1,alias=x-1'],
  ['qa-x', `${named}qa-a:alias=db`, 'qa-a:alias=db'],
  ['qa-x', 'Network=qa-a.network', 'qa-a.network:alias=systemd-x'],
  ['qa-x@1', 'Network=qa-a', 'qa-a:alias=systemd-x_1'],
  ['qa-x', `${named}${file}qa-own`, 'qa-a.network:alias=db'],
  ['qa-x', `${named}${file}shared`, 'qa-a.network'],
  ['qa-x', `${named}shared`, 'shared'],
  ['qa-x', `${named}container:qa-y`, 'container:qa-y'],
  ['qa-x', `${named}qa-y.container`, 'qa-y.container'],
  ['muster-surge.qa-x', `${named}qa-a`, 'qa-a'],
])("%s keeps its name only in the environment's networks: %j", (unit, lines, network) => {
  expect(networks(unit, lines)).toEqual([network]);
});

test.each([
  ['PodName=qa-all\n', 'all'],
  ['', 'systemd-x'],
])('a pod keeps its name: %j', (line, alias) => {
  expect(networks('qa-x-pod', `${line}Network=qa-a`, 'Pod')).toEqual([`qa-a:alias=${alias}`]);
});

test('a unit outside of an environment gets no alias', () => {
  expect(networks('qa-x', `${named}qa-a`, 'Container', '')).toEqual(['qa-a']);
});
