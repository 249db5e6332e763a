import { tryOrNull } from '@muster/core/runtime/errors';
import type { Command, Option } from 'commander';
import { verbSynonyms } from '@muster/cli-base/args/habits';
import {
  expandVerbPrefix,
  findSubcommand,
  implicitShowCommand,
  optionsByFlag,
} from '@muster/cli-base/args/normalize-arguments';

/** The position of the cursor in a command line, and what can be completed there. */
export interface CompletionPosition {
  /** The verb before the cursor; the program itself if there is none yet. */
  readonly command: Command;
  readonly wanted:
    | { readonly type: 'verb' | 'topic' | 'flag' | 'nothing' }
    | { readonly type: 'value'; readonly option: Option }
    | { readonly type: 'operand'; readonly index: number };
  /** The text that candidates have to begin with. */
  readonly typed: string;
  /** The part of the word before a candidate, such as `--machine=`. */
  readonly before: string;
  readonly operands: readonly string[];
  /** The global options before the cursor with their values, or `true` for a switch. */
  readonly globals: readonly (readonly [option: Option, value: string | true])[];
}

/** @param words - the words after the program; the last one, which may be empty, is completed */
export function findCompletionPosition(
  program: Command,
  words: readonly string[],
): CompletionPosition {
  const line = new LineParser(program);
  for (const word of words.slice(0, -1)) line.readWord(word);
  return line.cursorContext(words.at(-1) ?? '');
}

class LineParser {
  readonly #program: Command;
  readonly #options: ReadonlyMap<string, Option>;
  readonly #operands: string[] = [];
  readonly #globals: [Option, string | true][] = [];
  readonly #flags = new Set<string>();
  #command: Command;
  /** The option whose value comes next. */
  #pendingOption: Option | null = null;
  #haveOptionsEnded = false;
  #isVerbUnknown = false;
  #isAfterHelp = false;

  constructor(program: Command) {
    this.#program = program;
    this.#command = program;
    this.#options = optionsByFlag(program);
  }

  readWord(word: string): void {
    if (this.#pendingOption !== null) {
      this.#recordOption(this.#pendingOption, word);
      this.#pendingOption = null;
    } else if (this.#haveOptionsEnded) {
      this.#operands.push(word);
    } else if (word === '--') {
      this.#haveOptionsEnded = true;
    } else if (isFlag(word)) {
      this.#readFlag(word);
    } else if (this.#wantsVerb()) {
      this.#readVerb(word);
    } else {
      this.#operands.push(word);
      if (this.#isRemote(this.#operands.length)) this.#haveOptionsEnded = true;
    }
  }

  cursorContext(word: string): CompletionPosition {
    const equals = word.indexOf('=');
    const flag = word.slice(0, equals + 1);
    const own = this.#haveOptionsEnded ? undefined : this.#find(flag.slice(0, -1));
    const option = this.#pendingOption ?? (equals > 0 && takesValue(own) ? own : undefined);
    const isInWord = this.#pendingOption === null && option !== undefined;
    return {
      command: this.#command,
      wanted: option === undefined ? this.#wantedAt(word) : { type: 'value', option },
      typed: isInWord ? word.slice(equals + 1) : word,
      before: isInWord ? flag : '',
      operands: this.#operands,
      globals: this.#globals,
    };
  }

  #wantedAt(word: string): CompletionPosition['wanted'] {
    if (this.#isVerbUnknown) return { type: 'nothing' };
    if (word.startsWith('-') && !this.#haveOptionsEnded) return { type: 'flag' };
    if (this.#wantsVerb()) return { type: this.#isAfterHelp ? 'topic' : 'verb' };
    if (this.#isRemote(this.#operands.length + 1)) return { type: 'nothing' };
    return { type: 'operand', index: this.#operands.length };
  }

  #readFlag(word: string): void {
    const equals = word.indexOf('=');
    const name = equals === -1 ? word : word.slice(0, equals);
    const option = this.#find(name) ?? this.#findLastLetter(name);
    if (option === undefined) return;
    if (equals !== -1) this.#recordOption(option, word.slice(equals + 1));
    else if (option.required) this.#pendingOption = option;
    else this.#recordOption(option, true);
  }

  /**
   * Looks for an option of the current verb first, then of any verb: options may stand before the
   * verb.
   */
  #find(flag: string): Option | undefined {
    for (let at: Command | null = this.#command; at !== null; at = at.parent) {
      const option = at.options.find(({ long, short }) => long === flag || short === flag);
      if (option !== undefined) return option;
    }
    return this.#options.get(flag);
  }

  /** In joined short options such as `-fn`, only the last one can take the next word. */
  #findLastLetter(word: string): Option | undefined {
    return /^-\w{2,}$/.test(word) ? this.#find(`-${word.slice(-1)}`) : undefined;
  }

  #recordOption(option: Option, value: string | true): void {
    this.#flags.add(option.long ?? option.flags);
    if (this.#program.options.includes(option)) this.#globals.push([option, value]);
  }

  #wantsVerb(): boolean {
    return this.#command.commands.length > 0 && this.#operands.length === 0;
  }

  #readVerb(word: string): void {
    this.#isAfterHelp = word === 'help' && this.#command === this.#program;
    if (this.#isAfterHelp) return;
    const synonym = this.#command === this.#program ? verbSynonyms.get(word) : undefined;
    if (synonym !== undefined) return synonym.forEach((verb) => this.#readVerb(verb));
    const implied = implicitShowCommand(this.#command, word);
    if (implied !== null) this.#operands.push(word);
    // An ambiguous abbreviation throws, and leaves nothing to complete.
    const verb =
      implied ??
      tryOrNull(() => findSubcommand(this.#command, expandVerbPrefix(this.#command, word)));
    if (verb === null) this.#isVerbUnknown = true;
    else this.#command = verb;
  }

  /** Tells whether an operand belongs to the command of ssh, run or exec. Operands are counted from 1. */
  #isRemote(number: number): boolean {
    if (['run', 'exec'].includes(this.#command.name())) return number > 1;
    const isTarget = this.#flags.has('--machine') || this.#flags.has('--unit') ? 0 : 1;
    return this.#command.name() === 'ssh' && number > isTarget;
  }
}

function isFlag(word: string): boolean {
  return word.length > 1 && word.startsWith('-');
}

function takesValue(option: Option | undefined): boolean {
  return option !== undefined && (option.required || option.optional);
}
