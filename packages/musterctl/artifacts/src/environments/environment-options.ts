import {
  environmentNamePattern,
  environmentNameRule,
} from '@muster/project-files/directory/parse-settings';
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { collectRepeatedOption } from '@muster/cli-base/args/option-values';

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

export function parseEnvironmentName(text: string): string {
  if (environmentNamePattern.test(text)) return text;
  throw new InvalidArgumentError(`It must have ${environmentNameRule}.`);
}
