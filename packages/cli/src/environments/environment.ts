import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { collectRepeatedOption } from '../args/option-values.ts';
import { environmentNamePattern, environmentNameRule } from '../directory/parse-settings.ts';

export interface EnvironmentOptions {
  readonly project?: string;
  readonly env?: string;
  readonly share?: readonly string[];
  readonly profile?: readonly string[];
  readonly adopt?: boolean;
}

/** A second deployment of a project's directories, whose names have a prefix. */
export interface Environment {
  readonly name: string;
  readonly prefix: string;
  /** The qualified names of production that the environment may use. */
  readonly shared: ReadonlySet<string>;
  readonly production: Production;
}

/** The resources of the same directories when they are deployed without an environment. */
export interface Production {
  readonly project: string | null;
  /** The qualified names in all layers, including those that a later layer removes. */
  readonly names: ReadonlySet<string>;
  /** The hosts in production's own layers. Ports and paths come from the same layers. */
  readonly hosts: ReadonlySet<string>;
  readonly ports: ReadonlySet<number>;
  /** The paths on the machine, as `hostPathsOf` returns them. */
  readonly paths: ReadonlySet<string>;
}

export function withEnvironmentOptions(command: Command): Command {
  return command
    .option(
      '--env <name>',
      'the environment, such as staging, whose names get the prefix NAME- (default: from muster.yaml)',
      parseEnvironmentName,
    )
    .option(
      '--share <name>',
      'let the environment use this name of production; can be repeated',
      collectRepeatedOption,
    )
    .option(
      '--profile <name>',
      'also take the Compose services of this profile; can be repeated',
      collectRepeatedOption,
    );
}

function parseEnvironmentName(text: string): string {
  if (environmentNamePattern.test(text)) return text;
  throw new InvalidArgumentError(`It must have ${environmentNameRule}.`);
}
