import type { HostClash } from '@muster/agent';
import { factsOf, parseUnitFile } from '@muster/core';
import { ownDirectories } from '@muster/core/confinement';
import type { Config } from '@muster/host';
import { readSandboxGaps } from '@muster/host';
import { openCredentialFiles } from '@muster/provision';
import { directoryClash, unitClash } from '@muster/systemd';

/** Creates the look at this machine that comes before each start or run of a confined unit. */
export function createHostClash(config: Config, env: NodeJS.ProcessEnv): HostClash {
  return async (project, unit, text) => {
    if ((await readSandboxGaps(config.agent.manager)).cannotConfine)
      return "the systemd of this machine is a user's, or too old for confined units";
    for (const { name } of factsOf(unit, text).credentials) {
      if (await openCredentialFiles(config, env)?.isOfHost(name))
        return `this machine has a credential ${name} of its own: choose another name`;
    }
    return unitClash(project) ?? directoryClash(project, ownDirectories(unit, parseUnitFile(text)));
  };
}
