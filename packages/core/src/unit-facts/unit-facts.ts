import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { parseRequirements } from '../options/requirements.ts';
import type { Requirements } from '../options/requirements.ts';
import type { Need } from '../options/resources.ts';
import { isOneshot, mayEnd } from '../options/service-type.ts';
import { UnitFileSyntaxError } from '../runtime/errors.ts';
import { mayNameCredentials, namedCredentials } from '../unit-file/named-credentials.ts';
import type { NamedCredential } from '../unit-file/named-credentials.ts';
import { optionValues, parseUnitFile } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';

/** The facts that depend on the name of the unit, through specifiers or its type. */
interface Reading {
  readonly requirements: Requirements;
  readonly credentials: readonly NamedCredential[];
  readonly after: readonly string[];
  readonly before: readonly string[];
}

/** A text, as far as it has been read. The first fields save parsing most files at all. */
interface KnownText {
  readonly mayBeGlobal: boolean;
  readonly mayBeSticky: boolean;
  readonly mayNameCredentials: boolean;
  /** `alike`: all instances of a template reserve the same amounts. */
  readonly reserves: 'nothing' | 'alike' | 'by-instance';
  type?: { readonly isOneshot: boolean; readonly endsWhenDone: boolean };
  byName?: Map<string, Reading>;
}

const cache = new Map<string, KnownText>();
/** An estimate of the cache's memory, in bytes. The cache is emptied when it is full. */
let cachedBytes = 0;
const maxBytes = 32 * 1024 * 1024;
const bytesPerReading = 1000;

/** Frees the memory of the cache. */
export function forgetFacts(): void {
  cache.clear();
  cachedBytes = 0;
}

/**
 * Returns what a unit file says about the unit `name`. Each fact is read when it is first needed,
 * and then cached. A file that is missing or does not parse counts as empty: the scheduler does not
 * place such a unit, and says why.
 * @param text - normalised, as it is stored
 */
export function factsOf(name: string, text: string | null | undefined): UnitFacts {
  return new UnitFacts(name, text ?? '');
}

/** Returns the facts of a file of the cluster. */
export function storedFacts(
  { files }: Pick<ClusterSnapshot, 'files'>,
  name: string,
  hash: string,
): UnitFacts {
  return factsOf(name, files.get(hash));
}

export class UnitFacts {
  readonly #name: string;
  readonly #text: string;

  constructor(name: string, text: string) {
    this.#name = name;
    this.#text = text;
  }

  get requirements(): Requirements {
    return this.#reading().requirements;
  }

  get isGlobal(): boolean {
    return this.#known().mayBeGlobal && this.requirements.isGlobal;
  }

  get isSticky(): boolean {
    return this.#known().mayBeSticky && this.requirements.isSticky;
  }

  /** The amounts that the unit reserves on its machine. */
  get needs(): readonly Need[] {
    const { reserves } = this.#known();
    if (reserves === 'nothing') return [];
    const name = reserves === 'alike' ? this.#name.replace(/@.+\./, '@.') : this.#name;
    return this.#reading(name).requirements.resources?.needs ?? [];
  }

  get credentials(): readonly NamedCredential[] {
    return this.#known().mayNameCredentials ? this.#reading().credentials : [];
  }

  get isOneshot(): boolean {
    return this.#name.endsWith('.service') && this.#type().isOneshot;
  }

  /** Whether the unit is finished when it has ended successfully. Other units should stay up. */
  get endsWhenDone(): boolean {
    return this.#type().endsWhenDone;
  }

  /** The units of `After=`. */
  get after(): readonly string[] {
    return this.#reading().after;
  }

  /** The units of `Before=`. */
  get before(): readonly string[] {
    return this.#reading().before;
  }

  #known(): KnownText {
    const text = this.#text;
    if (cachedBytes > maxBytes) forgetFacts();
    let known = cache.get(text);
    if (known === undefined) {
      cache.set(text, (known = scan(text)));
      cachedBytes += text.length + 100;
    }
    return known;
  }

  #type(): NonNullable<KnownText['type']> {
    const known = this.#known();
    if (known.type !== undefined) return known.type;
    const file = parseOrEmpty(this.#text);
    return (known.type = { isOneshot: isOneshot(file), endsWhenDone: mayEnd(file) });
  }

  #reading(name = this.#name): Reading {
    const byName = (this.#known().byName ??= new Map<string, Reading>());
    let reading = byName.get(name);
    if (reading === undefined) {
      byName.set(name, (reading = read(name, parseOrEmpty(this.#text))));
      cachedBytes += bytesPerReading;
    }
    return reading;
  }
}

function scan(text: string): KnownText {
  const reserves = /^(?:Memory|CPU|Disk|Tasks)\w+=/m.test(text);
  // An amount has a specifier, or goes on in the next line.
  const byInstance =
    reserves && /^[\w-]*(?:Memory|CPU|Disk|Tasks)\w*=.*(?:%[a-z]|\\$)/im.test(text);
  return {
    mayBeGlobal: /^Global=/m.test(text),
    mayBeSticky: /^Sticky=/m.test(text),
    mayNameCredentials: mayNameCredentials(text),
    reserves: reserves ? (byInstance ? 'by-instance' : 'alike') : 'nothing',
  };
}

function read(name: string, file: UnitFile): Reading {
  const unitsIn = (option: string): string[] =>
    optionValues(file, 'Unit', option).flatMap((value) =>
      expandSpecifiers(value, name).split(/\s+/),
    );
  return {
    requirements: parseRequirements(file, name).requirements,
    credentials: namedCredentials(file, name),
    after: unitsIn('After'),
    before: unitsIn('Before'),
  };
}

function parseOrEmpty(text: string): UnitFile {
  try {
    return parseUnitFile(text);
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return { options: [] };
    throw error;
  }
}
