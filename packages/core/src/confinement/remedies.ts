import { closestWithin } from '../text/suggestions.ts';
import type { UnitOption } from '../unit-file/parser.ts';
import { allowList } from './allow-list.ts';

/** The advice for refused options. This table affects only messages, not what is allowed. */
const remedies: readonly (readonly [names: RegExp, remedy: string])[] = [
  [/^(?:User|Group|SupplementaryGroups|DynamicUser)$/, 'remove it; the project has its own user'],
  [/Capabilit/, 'remove it, and use Route= in place of a port below 1024'],
  [/^Standard(?:Output|Error)$/, 'remove it; the output goes to the journal'],
  [/^PIDFile$/, 'keep the program in the foreground, with Type=exec'],
  [/^(?:ReadWrite|Bind)Paths$/, 'keep data in StateDirectory='],
  [/^(?:BindReadOnlyPaths|Root\w+|ConfigurationDirectory)$/, 'bring files with Files='],
  [/^RuntimeDirectory/, 'use /tmp, or CacheDirectory= for what checks and runs have to see'],
  [/Credential/, 'write LoadCredential='],
  [/^PassEnvironment$/, 'write Environment='],
  [/^(?:Condition|Assert)/, 'test it with ExecCondition='],
  [/^Memory(?:Reservation|Min|Low|Limit)$/, 'write MemoryMax=, which is also reserved'],
  [/^CPU(?:Reservation|Weight|Shares)$|^Nice$/, 'write CPUQuota=, which is also reserved'],
  [/^Global$/, 'write a template, and give it a number of instances in muster.yaml'],
  [/Machine(?:Boot)?ID$/, 'choose machines with MachineMetadata=, or write Sticky=yes'],
  [/^X-Con(?:dition|flicts)/, 'write MachineOf=, MachineMetadata= or Conflicts='],
  [/^(?:Proxy|Certificates)$/, 'write Route=, and leave the proxy to an admin'],
  [/^Accept$/, 'remove it, and let one service accept all connections'],
];

/** Says what to write in place of an option that is not allowed. */
export function remedyFor({ section, name }: UnitOption, sections: readonly string[]): string {
  const home = sections.find((each) => allowList.get(each)?.has(name));
  if (home !== undefined) return `write it in [${home}]`;
  const known = remedies.find(([names]) => names.test(name));
  if (known !== undefined) return known[1];
  const near = closestWithin(name, allowList.get(section)?.keys() ?? [], 1);
  return near === null || near === name ? 'remove it' : `remove it, or write ${near}=`;
}
