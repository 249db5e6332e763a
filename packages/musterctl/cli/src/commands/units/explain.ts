import { isUnitGlob, unitNameOf } from '@muster/project-files/directory/file-names';
import type { Command } from 'commander';
import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { PlacementExplainBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { expandBraces } from '@muster/cli-base/args/expand-braces';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { backupStopNotes } from '@muster/cli-base/output/backup-lines';
import { explanationLines } from '@muster/cli-base/output/explanation-lines';
import { machineLabeler } from '@muster/cli-base/output/machine-label';
import { textFormatOption, printData } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { expandBareNames } from '../../units/group-names.ts';
import { matchUnits } from '../../units/select-units.ts';

interface Options extends OutputOptions {
  readonly full?: boolean;
}

export function defineExplainVerb(verb: Command, context: CommandContext): void {
  verb
    .description('say why units are where they are, or why no machine takes them')
    .argument('<unit...>', 'projects, templates, or names or patterns of units')
    .option('-l, --full', 'show a line for each machine, with its whole id')
    .addOption(textFormatOption())
    .action(async (args: string[], options: Options) => {
      const client = context.connect();
      const problems: string[] = [];
      const found: PlacementExplainBody[] = [];
      for (const name of await namesOf(client, args, problems)) {
        try {
          found.push(await client.explain(name));
        } catch (error) {
          if (!(error instanceof ApiError) || error.status !== 404) throw error;
          problems.push(error.message);
        }
      }
      await print(context, found, options);
      for (const problem of problems) context.terminal.printError(problem);
      assertFreshResponse(context);
      if (problems.length > 0) {
        throw new CommandFailedError(`${problems.length} of the arguments could not be explained`);
      }
    });
}

/** Returns each name once. @param problems - receives a message for each pattern without a match */
async function namesOf(
  client: ApiClient,
  args: readonly string[],
  problems: string[],
): Promise<ReadonlySet<string>> {
  const typed = new Set(args.flatMap(expandBraces));
  const words = await expandBareNames(client, args);
  const units = words.some(isUnitGlob) ? await client.units() : [];
  const names = words.flatMap((word) => {
    if (!isUnitGlob(word)) return unitNameOf(word);
    const matched = matchUnits(word, units);
    if (matched.length === 0) problems.push(`no unit matches "${word}"`);
    const all = matched.map(({ name }) => name);
    // The pattern that stands for a bare name also matches the template, which never runs.
    const instances = all.filter((name) => !parseUnitName(name).isTemplate);
    return typed.has(word) || instances.length === 0 ? all : instances;
  });
  return new Set(names);
}

async function print(
  { terminal, connect }: CommandContext,
  explanations: readonly PlacementExplainBody[],
  { output, full = false }: Options,
): Promise<void> {
  if (output !== 'text') return printData(terminal, output, explanations);
  if (explanations.length === 0) return;
  const machineOf = machineLabeler(await connect().machines(), full);
  const { hasColour } = terminal;
  const backups = await connect().dataBackups();
  const texts = explanations.map((each) => {
    const notes = [...each.notes, ...backupStopNotes(backups, each.unit)];
    return explanationLines({ ...each, notes }, { machineOf, full, hasColour }).join('\n');
  });
  terminal.print(texts.join('\n\n'));
}
