// The pages of musterctl and musterd. They also become man pages, so they have no tables or nested lists.
import { readdirSync, readFileSync } from 'node:fs';
import { Command } from 'commander';
import type { Option } from 'commander';
import { createCommandContext } from '../../packages/musterctl/cli-base/src/connection/create-context.ts';
import { verbHelp, verbPath } from '../../packages/musterctl/cli/src/help/help.ts';
import { FieldsOption } from '../../packages/musterctl/cli/src/lists/list.ts';
import { openTerminal } from '../../packages/musterctl/cli-base/src/output/terminal.ts';
import { defineProgram } from '../../packages/musterctl/cli/src/program.ts';
import { usageText } from '../../packages/daemon/src/command-line.ts';

/** Has a note for each page, and notes for verbs such as `rollout-undo.md`. */
const notesFolder = 'scripts/reference/notes';

/** Returns the text of each page by its file name. */
export async function commandPages(): Promise<Record<string, string>> {
  const program = new Command();
  const terminal = openTerminal(process.stdout, process.stderr, {});
  const given = { terminal, environment: {}, programName: 'musterctl' } as const;
  await defineProgram(program, createCommandContext(program, given));
  const verbs = verbsBelow(program);
  const notes = readNotes(['musterctl', 'musterd', ...verbs.map(noteName)]);
  const overview = fill(notes.get('musterctl'), {
    options: optionList(program),
    verbs: verbIndex(program),
  });
  const sections = verbs.map((verb) => verbSection(verb, notes.get(noteName(verb))));
  return {
    'musterctl.md': `${[overview, ...sections].join('\n\n')}\n`,
    'musterd.md': `${fill(notes.get('musterd'), { options: daemonOptionList() })}\n`,
  };
}

function verbsBelow(command: Command): Command[] {
  const shown = command.commands.filter((verb) => Object.hasOwn(verbHelp, verbPath(verb)));
  return [...byGroup(shown).values()].flat().flatMap((verb) => [verb, ...verbsBelow(verb)]);
}

function byGroup(verbs: readonly Command[]): Map<string, Command[]> {
  const groups = new Map<string, Command[]>();
  for (const verb of verbs) {
    groups.set(verb.helpGroup(), [...(groups.get(verb.helpGroup()) ?? []), verb]);
  }
  return groups;
}

function noteName(verb: Command): string {
  return verbPath(verb).replace(' ', '-');
}

function readNotes(known: readonly string[]): Map<string, string> {
  return new Map(
    readdirSync(notesFolder).map((file) => {
      const name = file.replace(/\.md$/, '');
      if (!known.includes(name)) throw new Error(`${notesFolder}/${file} belongs to no verb`);
      return [name, readFileSync(`${notesFolder}/${file}`, 'utf8').trim()];
    }),
  );
}

/** Replaces each `{{name}}` in the note of a page. */
function fill(note = '', parts: Readonly<Record<string, string>>): string {
  return Object.entries(parts).reduce((text, [name, part]) => {
    if (!text.includes(`{{${name}}}`))
      throw new Error(`a page in ${notesFolder} lacks {{${name}}}`);
    return text.replace(`{{${name}}}`, () => part);
  }, note);
}

function verbIndex(program: Command): string {
  const verbs = verbsBelow(program).filter(({ parent }) => parent === program);
  const entry = (verb: Command): string =>
    `- [${verb.name()}](#musterctl-${verb.name()}): ${markdown(verb.summary())}`;
  return [...byGroup(verbs)]
    .map(([group, members]) => `**${group}**\n\n${members.map(entry).join('\n')}`)
    .join('\n\n');
}

function verbSection(verb: Command, note = ''): string {
  const path = verbPath(verb);
  const help = verb.createHelp();
  const parameters = help
    .visibleArguments(verb)
    .filter(({ description }) => description !== '')
    .map((argument) => item(argument.name(), help.argumentDescription(argument)));
  const examples = (verbHelp[path]?.examples ?? []).map(
    ([command, does]) => `# ${does}\nmusterctl ${command}`,
  );
  return [
    `${path.includes(' ') ? '###' : '##'} musterctl ${path}`,
    `\`\`\`text\n${help.commandUsage(verb)}\n\`\`\``,
    markdown(verb.description()),
    defaultSubcommand(verb),
    [...parameters, optionList(verb)].join('\n').trim(),
    `\`\`\`sh\n${examples.join('\n')}\n\`\`\``,
    note,
  ]
    .filter((block) => block !== '')
    .join('\n\n');
}

function defaultSubcommand(verb: Command): string {
  // commander has no getter for this.
  const name: unknown = Reflect.get(verb, '_defaultCommandName');
  return typeof name === 'string' ? `The default subcommand is \`${name}\`.` : '';
}

function optionList(command: Command): string {
  const help = command.createHelp();
  const fieldsOf = (option: Option): string =>
    option instanceof FieldsOption ? ` (choices: "${option.fields.join('", "')}")` : '';
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => item(option.flags, help.optionDescription(option) + fieldsOf(option)))
    .join('\n');
}

function daemonOptionList(): string {
  const lines = usageText.replaceAll(/\n {3,}/g, ' ').matchAll(/^ {2}(--.*?) {2,}(.*)$/gm);
  return [...lines].map(([, flags = '', description = '']) => item(flags, description)).join('\n');
}

function item(term: string, description: string): string {
  return `- \`${term}\`: ${markdown(description)}`;
}

/** Puts the quotations of a help text into code spans, and so its options, paths and patterns. */
function markdown(text: string): string {
  const quoted = /["`]([^"`]+)["`]|(?<!\w)'([^' ]+)'/;
  const literal =
    /(?<![^\s(])(?:--?[a-z]|~?\/[\w.]|[^\s("'`]*[=@*_$[{]|\w+:\/)\S*?(?=[.,;:)]*(?:\s|$))/;
  return text.replaceAll(
    new RegExp(`${quoted.source}|${literal.source}`, 'g'),
    (all, double?: string, single?: string) => `\`${double ?? single ?? all}\``,
  );
}
