import { hostPathsInUnitFile } from '../files/host-paths.ts';
import { mountLayoutOf } from '../files/mounts.ts';
import { pathExpander } from '../files/paths.ts';
import type { Requirements } from '../options/requirements.ts';
import {
  quadletFileName,
  quadletSections,
  unsupportedQuadletReason,
} from '../quadlet/file-names.ts';
import type { QuadletUnitType } from '../quadlet/file-names.ts';
import { dockerfileSourceOf, qualifiedImageName, splitArguments } from '../quadlet/images.ts';
import { imagePinsOf } from '../quadlet/pinned-images.ts';
import {
  declaredQuadletTypes,
  followQuadletRefs,
  lastOptionUnquoted,
  mountSources,
  referencedQuadlets,
  splitEmbedded,
  unquote,
} from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { formatTimeSpan, parseTimeSpan } from '../text/time-span.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { parseUnitName, templateOf } from '../unit-file/unit-name.ts';
import { mangledValueWarnings } from './mangled-values.ts';

/**
 * Checks the rules that muster adds for Quadlet files. The keys themselves depend on podman's
 * version, so they are left to its generator. Other units have no findings.
 */
export function checkQuadlet(
  file: UnitFile,
  name: string,
  requirements: Requirements,
): UnitFileFindings {
  const [type, other] = declaredQuadletTypes(file);
  if (type === undefined) return { problems: [], warnings: [] };
  const section = quadletSections[type];
  const fileName = quadletFileName(name, type);
  if (other !== undefined || fileName === null) {
    const wrong = other ?? type;
    const problem = `section [${quadletSections[wrong]}] belongs into a .${wrong} file of its own`;
    return { problems: [problem], warnings: [] };
  }
  const problems = [...optionProblems(file, name, type), ...fileProblems(file, fileName)];
  if (requirements.onPartition === 'stop') problems.push(...cgroupProblems(file));
  // Only the template gets the warnings, so that they are not repeated for each instance.
  if (templateOf(name) !== null) return { problems, warnings: [] };
  const warnings = [
    ...imageWarnings(file, section),
    ...containerWarnings(file, name),
    ...mangledValueWarnings(file),
    ...timeoutWarnings(file),
    ...unreadableCredentials(file),
  ];
  return { problems, warnings };
}

function optionProblems(file: UnitFile, name: string, type: QuadletUnitType): string[] {
  const section = quadletSections[type];
  const has = (option: string): boolean => lastOption(file, section, option) !== null;
  const problems: string[] = [];
  if (has('ServiceName')) {
    problems.push('ServiceName= is not supported: the name of the file gives the name of the unit');
  }
  if (lastOption(file, 'Service', 'ExecStart') !== null) {
    problems.push('ExecStart= is set by podman: write the command of a container as Exec=');
  }
  if (type !== 'pod' && !has('Image') && !has('Rootfs')) {
    problems.push(`section [${section}] needs Image=${type === 'image' ? '' : ' or Rootfs='}`);
  }
  if (dockerfileSourceOf(file) !== null) {
    problems.push('Image=build: works only in a project: use "musterctl apply" with its directory');
  }
  const pod = lastOptionUnquoted(file, 'Container', 'Pod');
  if (pod !== '' && !pod.endsWith('.pod')) {
    problems.push(`Pod=${pod} has to name a .pod file: write Pod=${pod}.pod`);
  }
  if (type !== 'container' && name.includes('@')) {
    problems.push(`a .${type} file cannot be a template: give it a name without "@"`);
  }
  return problems;
}

/** A container outside of the cgroup of its unit survives a SIGKILL for the unit. */
function cgroupProblems(file: UnitFile): string[] {
  const args = optionValues(file, 'Container', 'PodmanArgs').flatMap(splitArguments).join(' ');
  const mode = unquote(lastOption(file, 'Container', 'CgroupsMode') ?? 'split');
  if (mode === 'split' && !/--cgroups[= ](?!split)/.test(args)) return [];
  return ['OnPartition=stop cannot kill a container outside of its unit: use CgroupsMode=split'];
}

function fileProblems(file: UnitFile, fileName: string): string[] {
  const { embedded } = splitEmbedded(file);
  const missing = [...followQuadletRefs(file, (name) => embedded.get(name))]
    .filter(([, part]) => part === undefined)
    .map(([name]) => name);
  // Most relative paths become `Files=` sources. The rest would be meaningless on a machine.
  const sources = new Set(
    hostPathsInUnitFile(file).flatMap(({ path, isRelative }) => (isRelative ? path : [])),
  );
  const relative = [
    ...mountSources(file)
      .filter((path) => path.startsWith('.') && !sources.has(path))
      .map((path) => `the source ${path} of a Volume or Mount`),
    ...optionValues(file, 'Container', 'EnvironmentFile')
      .flatMap(splitArguments)
      .filter((path) => !/^[/%]/.test(path) && !sources.has(path))
      .map((path) => `EnvironmentFile=${path}`),
  ];
  return [
    ...firstFewSentences(missing, (name) => {
      const unsupported = unsupportedQuadletReason(name);
      const why = unsupported === null ? 'which is not beside it' : `but ${unsupported}`;
      return `${fileName.replace(/@.*\./, '@.')} names ${name}, ${why}`;
    }),
    ...firstFewSentences(
      relative,
      (what) => `${what} is a relative path: write the full path that it has on the machines`,
    ),
  ];
}

function imageWarnings(file: UnitFile, section: string): string[] {
  const given = lastOptionUnquoted(file, section, 'Image');
  const named = splitEmbedded(file).embedded.get(given);
  const image = named === undefined ? given : lastOptionUnquoted(named, 'Image', 'Image');
  if (mountLayoutOf(file, pathExpander(null)).paths.some(({ option }) => option === 'Image'))
    return [];
  if (dockerfileSourceOf(file) !== null) return [];
  if (image === '' || referencedQuadlets(file).includes(image)) return [];
  if (/\$|%[^nNpi]/.test(image)) {
    return [
      `Image=${image} is known only when the container starts, so it is not pulled before the old one is stopped`,
    ];
  }
  const isFixed = /[:@]|%i|^[0-9a-f]{64}$/.test(image.slice(image.lastIndexOf('/') + 1));
  const isPulled = lastOptionUnquoted(file, section, 'Pull') !== 'never';
  const full = qualifiedImageName(image);
  return [
    // Unlike Docker, podman has no default registry, and Debian configures none.
    isPulled &&
      full !== image &&
      `Image=${image} names no registry, so podman may not find it: for Docker Hub, write ${full}`,
    (!isFixed || image.endsWith(':latest')) &&
      !imagePinsOf(file).some(({ tag }) => tag === image) &&
      `Image=${image} may be another image on the next machine: write a version, or pin it with "musterctl apply --pull"`,
  ].filter((warning) => warning !== false);
}

function containerWarnings(file: UnitFile, name: string): string[] {
  const warnings: string[] = [];
  const container = lastOption(file, 'Container', 'ContainerName');
  if (container !== null && parseUnitName(name).isTemplate && !/%[iInN]/.test(container)) {
    warnings.push(
      `with ContainerName=${container} each instance removes the one before it on its machine: write ${container}-%i`,
    );
  }
  const root = lastOptionUnquoted(file, 'Container', 'Rootfs');
  if (/^[^/%$]/.test(root) && lastOption(file, 'Service', 'WorkingDirectory') === null) {
    warnings.push(
      `Rootfs=${root} is a relative path, and is not sent: write the full path that it has on the machines, or use Image=oci:./FOLDER`,
    );
  }
  if (lastOption(file, 'Container', 'AutoUpdate') !== null) {
    warnings.push('with AutoUpdate= podman updates all machines at once: change Image= instead');
  }
  if (lastOption(file, 'Service', 'User') !== null) {
    warnings.push(
      "podman does not support User= in [Service]: for rootless containers, run a musterd for that user's systemd",
    );
  }
  return warnings;
}

/** systemd's default for `DefaultTimeoutStartSec=`. */
const defaultTimeoutMs = 90_000;

/** Warns if systemd's start timeout would end the container before it can become healthy. */
function timeoutWarnings(file: UnitFile): string[] {
  const period = lastOptionUnquoted(file, 'Container', 'HealthStartPeriod');
  const periodMs = parseTimeSpan(period) ?? 0;
  const notify = lastOptionUnquoted(file, 'Container', 'Notify');
  const args = optionValues(file, 'Container', 'PodmanArgs').join(' ');
  // Without such a setting, the start job ends once the container exists, and cannot time out.
  const waitsUntilReady =
    /^(?:healthy|true|yes|on|1)$/i.test(notify) || /--sdnotify[= ](?:healthy|container)/.test(args);
  if (!waitsUntilReady || lastOption(file, 'Service', 'Type') === 'oneshot') return [];
  const given = file.options.findLast(
    ({ section, name }) => section === 'Service' && /^Timeout(?:Start)?Sec$/.test(name),
  );
  const timeoutMs = parseTimeSpan(given?.value ?? '');
  if (timeoutMs === 0 || (timeoutMs ?? defaultTimeoutMs) >= periodMs) return [];
  const limit =
    given === undefined || timeoutMs === null
      ? `systemd's default start timeout of ${formatTimeSpan(defaultTimeoutMs)}`
      : `${given.name}=${given.value}`;
  return [
    `HealthStartPeriod=${period} is longer than ${limit}, which ends a slow start first: set a longer TimeoutStartSec= in [Service]`,
  ];
}

function unreadableCredentials(file: UnitFile): string[] {
  const user = lastOptionUnquoted(file, 'Container', 'User');
  if (/^(?:root|0|)(?::|$)/.test(user)) return [];
  const mounts = ['Volume', 'Mount'].flatMap((option) =>
    optionValues(file, 'Container', option).flatMap((value) => {
      const mount = unquote(value);
      const name = /(?:^|\b(?:source|src)=)(?:\/run|%t)\/credstore\/([^:,]+)/.exec(mount)?.[1];
      // With the option U, podman gives the file to the user.
      const isChowned = /[:,](?:U|chown)(?:=true)?(?:,|$)/.test(mount);
      return name === undefined || isChowned ? [] : { option, mount, name };
    }),
  );
  return firstFewSentences(
    mounts,
    ({ option, mount, name }) =>
      `${option}=${mount} is readable only by root, not by User=${user}: write Secret=${name},target=PATH instead`,
  );
}
