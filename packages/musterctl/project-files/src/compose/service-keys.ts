import { translateServiceCommand, addEntrypoint, addHealthCheck } from './commands.ts';
import { checkReplicas } from './replicas.ts';
import type { UnitBuilder } from './unit-builder.ts';
import {
  entriesOf,
  isNull,
  isTrue,
  itemsOf,
  nameOf,
  refuse,
  secondsOf,
  textLike,
  textOf,
} from './values.ts';
import type { ComposeValue } from './values.ts';

type Translator = (unit: UnitBuilder, value: ComposeValue) => void;

function flag(name: string, convert = textOf): Translator {
  return (unit, value) => itemsOf(value).forEach((item) => unit.addFlag(item, name, convert(item)));
}

function switchFlag(name: string): Translator {
  return (unit, value) => {
    if (isTrue(value)) unit.addFlag(value, name, 'true');
  };
}

function assignmentFlag(name: string): Translator {
  return (unit, value) =>
    entriesOf(value).forEach((each, key) =>
      unit.addFlag(each, name, `${key}=${isNull(each) ? '' : textOf(each)}`),
    );
}

/** Translates a resource limit to an option that the scheduler counts. 0 and -1 mean no limit. */
function limit(
  section: string,
  name: string,
  convert: (value: ComposeValue) => string,
): Translator {
  return (unit, value) => {
    if (!(Number(textOf(value)) <= 0)) unit.add(value, section, { [name]: convert(value) });
  };
}

const sizeOf = (value: ComposeValue): string =>
  textLike(value, /^\d+(?:\.\d+)? ?(?:[kmgt]i?)?b?$/i, 'a size such as 512M')
    .toUpperCase()
    .replace(/[ IB]/g, '');
const numberOf = (value: ComposeValue): string => textLike(value, /^(?:\d*\.)?\d+$/, 'a number');
const percentOf = (value: ComposeValue): string =>
  `${Math.max(1, Math.round(Number(numberOf(value)) * 100))}%`;

const memory = limit('Service', 'MemoryMax', sizeOf);
const cpus = limit('Service', 'CPUQuota', percentOf);
const memoryReservation = limit('X-Fleet', 'MemoryReservation', sizeOf);

const withoutEffect: Translator = ({ project }, value) =>
  project.findings.warn(value, 'this key has no effect in muster');
/** Marks a key whose translation also needs other keys or services. */
const elsewhere: Translator = () => {};

/** Translates a mapping in the order of the table, so that reordering a file restarts nothing. */
function mapping(table: Readonly<Record<string, Translator>>): Translator {
  return (unit, value) => {
    const { findings } = unit.project;
    const fields = findings.fields(value, Object.keys(table));
    findings.each(
      Object.entries(table),
      ([key, translate]) => fields[key] && translate(unit, fields[key]),
    );
  };
}

function addUlimits(unit: UnitBuilder, value: ComposeValue): void {
  for (const [name, each] of entriesOf(value)) {
    const pair = each.entries && unit.project.findings.fields(each, ['soft', 'hard']);
    unit.addFlag(
      each,
      'ulimit',
      `${name}=${textOf(pair?.soft ?? each)}:${textOf(pair?.hard ?? each)}`,
    );
  }
}

function addExtraHosts(unit: UnitBuilder, value: ComposeValue): void {
  const hosts = value.entries
    ? [...value.entries].map(([name, address]) => `${name}:${textOf(address)}`)
    : itemsOf(value).map((item) => textOf(item).replace('=', ':'));
  for (const host of hosts) unit.addFlag(value, 'add-host', host.replace(/[[\]]/g, ''));
}

function addStopTimeout(unit: UnitBuilder, value: ComposeValue): void {
  const seconds = Math.ceil(secondsOf(value));
  unit.addFlag(value, 'stop-timeout', String(seconds));
  unit.add(value, 'Service', { TimeoutStopSec: seconds + 30 });
}

function addFleetOptions(unit: UnitBuilder, value: ComposeValue): void {
  unit.project.findings.each(entriesOf(value), ([name, values]) => {
    textLike(
      { ...values, text: name },
      /^[A-Z][A-Za-z]+$/,
      'an option of [X-Fleet], such as Route',
    );
    if (/^(?:Global|MachineID|Proxy)$/.test(name))
      refuse(values, 'all services run on one machine: choose it with MachineMetadata');
    if (name === 'Route') return;
    if (name === 'RegistryAuth')
      return unit.addFlag(values, 'authfile', `/run/credstore/${nameOf(values)}`);
    // `hasChosenPublicPorts` reads the empty line.
    if (name === 'PublicPorts') unit.add(values, 'X-Fleet', { PublicPorts: '' });
    for (const item of itemsOf(values)) unit.add(item, 'X-Fleet', { [name]: textOf(item) });
  });
}

const keysReadElsewhere =
  'image build pull_policy environment env_file secrets configs volumes ports expose networks network_mode container_name links depends_on restart profiles';

/** Translates the keys of a service that stand for themselves, and refuses unknown ones. */
export const addServiceKeys = mapping({
  ...Object.fromEntries(keysReadElsewhere.split(' ').map((key) => [key, elsewhere])),
  entrypoint: addEntrypoint,
  command: translateServiceCommand,
  healthcheck: addHealthCheck,
  user: flag('user'),
  group_add: flag('group-add'),
  working_dir: flag('workdir'),
  hostname: flag('hostname'),
  platform: flag('platform'),
  cap_add: flag('cap-add'),
  cap_drop: flag('cap-drop'),
  security_opt: flag('security-opt'),
  devices: flag('device'),
  dns: flag('dns'),
  dns_opt: flag('dns-option'),
  dns_search: flag('dns-search'),
  extra_hosts: addExtraHosts,
  tmpfs: flag('tmpfs', (item) => textLike(item, /^(?!.*[:,][ug]id=)/, 'mode=1777 for uid and gid')),
  shm_size: (unit, value) => unit.addFlag(value, 'shm-size', sizeOf(value)),
  pid: (unit, value) => unit.addFlag(value, 'pid', textLike(value, /^host$/, 'host')),
  ipc: (unit, value) => unit.addFlag(value, 'ipc', textLike(value, /^host$/, 'host')),
  init: switchFlag('init'),
  privileged: switchFlag('privileged'),
  read_only: switchFlag('read-only'),
  stdin_open: switchFlag('interactive'),
  tty: switchFlag('tty'),
  sysctls: assignmentFlag('sysctl'),
  ulimits: addUlimits,
  stop_signal: flag('stop-signal'),
  stop_grace_period: addStopTimeout,
  mem_limit: memory,
  mem_reservation: memoryReservation,
  cpus,
  pids_limit: flag('pids-limit'),
  scale: checkReplicas,
  deploy: mapping({
    mode: (_, value) => void textLike(value, /^replicated$/, 'replicated'),
    replicas: checkReplicas,
    restart_policy: elsewhere,
    labels: withoutEffect,
    resources: mapping({
      limits: mapping({ memory, cpus, pids: flag('pids-limit') }),
      reservations: mapping({
        memory: memoryReservation,
        cpus: limit('X-Fleet', 'CPUReservation', percentOf),
      }),
    }),
  }),
  labels: withoutEffect,
  logging: withoutEffect,
  develop: withoutEffect,
  attach: withoutEffect,
  'x-muster': addFleetOptions,
});
