import { posix } from 'node:path';
import { argumentsOf, scanDockerfile } from './parse-dockerfile.ts';
import type { DockerfileInstruction } from './parse-dockerfile.ts';

export type StageInstruction = ReturnType<typeof scanDockerfile>[number];

export type Mount = Partial<
  Record<
    'type' | 'id' | 'from' | 'source' | 'target' | 'env' | 'required' | 'sharing' | 'size',
    string
  >
>;

const mountAliases = new Map([
  ['src', 'source'],
  ['dst', 'target'],
  ['destination', 'target'],
]);

interface Stage {
  /** In lower case, as Docker compares it. */
  readonly name: string | undefined;
  readonly base: string;
  readonly instructions: StageInstruction[];
}

interface NeededStages {
  readonly hasTarget: boolean;
  readonly names: string[];
  /** The instructions before the first stage, and those of the stages that every build needs. */
  readonly certain: StageInstruction[];
  /** Also those of the stages that a name with a variable, such as `build-$MODE`, may stand for. */
  readonly possible: StageInstruction[];
}

/** Finds the stages that are built for a target. Null stands for the last stage. */
export function findNeededStages(text: string, target: string | null): NeededStages {
  const globals: StageInstruction[] = [];
  const stages: Stage[] = [];
  for (const instruction of scanDockerfile(text)) {
    if (instruction.keyword === 'FROM') {
      const [base = '', , name] = argumentsOf(instruction.rest.toLowerCase());
      stages.push({ name, base, instructions: [] });
    }
    (stages.at(-1)?.instructions ?? globals).push(instruction);
  }

  const last = stages.findLast(({ name }) => target === null || name === target.toLowerCase());
  const instructions = (followsVariables: boolean): StageInstruction[] => {
    const needed = new Set(last === undefined ? [] : [last]);
    for (const stage of needed)
      for (const each of stagesUsedBy(stage, stages, followsVariables)) needed.add(each);
    return [...globals, ...stages.flatMap((each) => (needed.has(each) ? each.instructions : []))];
  };
  return {
    hasTarget: last !== undefined,
    names: stages.flatMap(({ name }) => name ?? []),
    certain: instructions(false),
    possible: instructions(true),
  };
}

/** Returns a source of COPY or of a mount relative to the context, which itself is `.`. */
export function contextPathOf(source: string): string {
  return posix.resolve('/', source).slice(1) || '.';
}

export function flagValues({ flags }: DockerfileInstruction, name: string): string[] {
  return flags.flatMap((flag) =>
    flag.startsWith(`--${name}=`) ? flag.slice(name.length + 3) : [],
  );
}

/** Returns the options of each `--mount`, with the default type filled in. */
export function mountsOf(instruction: DockerfileInstruction): Mount[] {
  return flagValues(instruction, 'mount').map((mount) => {
    const options = mount.split(',').map((option): [string, string] => {
      const [key = '', ...value] = option.split('=');
      return [mountAliases.get(key.toLowerCase()) ?? key.toLowerCase(), value.join('=')];
    });
    return { type: 'bind', ...Object.fromEntries(options) };
  });
}

function stagesUsedBy(stage: Stage, stages: readonly Stage[], followsVariables: boolean): Stage[] {
  const isNamed = (reference: string, { name }: Stage): boolean => {
    if (name === undefined) return false;
    if (!followsVariables || !reference.includes('$')) return name === reference;
    const fixed = reference.split(/\$\w+|\$\{[^}]*\}/).map((part) => RegExp.escape(part));
    return new RegExp(`^${fixed.join('.*')}$`).test(name);
  };
  const references = stage.instructions
    .flatMap((each) => [
      ...flagValues(each, 'from'),
      ...mountsOf(each).flatMap((m) => m.from ?? []),
    ])
    .map((reference) => reference.toLowerCase());

  return stages.filter(
    (other, i) =>
      (i < stages.indexOf(stage) && isNamed(stage.base, other)) ||
      references.some((reference) => reference === String(i) || isNamed(reference, other)),
  );
}
