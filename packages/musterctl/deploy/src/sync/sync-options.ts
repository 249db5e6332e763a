import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { collectRepeatedOption } from '@muster/cli-base/args/option-values';
import { withAtomicOptions } from '../projects/project-options.ts';

/** The options that `new sync` writes into its unit, each with its flag. */
export const passedSyncFlags = [
  ['branch', '--branch'],
  ['tag', '--tag'],
  ['path', '--path'],
  ['project', '--project'],
  ['env', '--env'],
  ['share', '--share'],
  ['profile', '--profile'],
  ['atomic', '--atomic'],
  ['reset', '--reset'],
  ['tokenUser', '--token-user'],
  ['asDeployer', '--as-deployer'],
] as const;

/** Adds the options that `sync` and `new sync` share. */
export function withSyncOptions(command: Command): Command {
  command
    .option(
      '--branch <name>',
      'the branch to follow (default: that of the repository)',
      parseBranch,
    )
    .addOption(
      new Option('--tag <name>', "follow this tag instead, or the highest version such as 'v1.*'")
        .argParser(parseTag)
        .conflicts('branch'),
    )
    .option(
      '--path <directory>',
      'the directory of the unit files (default: the top); repeat it for overlays',
      collectRepeatedOption,
    )
    .option('--token-user <name>', 'the user name of the token (default: x-token-auth)', parseUser);
  return withAtomicOptions(command);
}

/** The name goes into a git refspec, where `:` and `*` are special. */
const refName = /^[^\s:*?[\\^~]+$/;

function parseBranch(name: string): string {
  if (refName.test(name)) return name;
  throw new InvalidArgumentError('It must be the name of one branch, such as main.');
}

function parseUser(name: string): string {
  if (/^[^\p{Cc}:]+$/u.test(name)) return name;
  throw new InvalidArgumentError('It must be a user name, without a colon.');
}

function parseTag(name: string): string {
  if (refName.test(name.replaceAll('*', '0'))) return name;
  throw new InvalidArgumentError("It must be a tag such as v1.2, or a pattern such as 'v1.*'.");
}
