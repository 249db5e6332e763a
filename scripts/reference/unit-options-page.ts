// The page of the options of [X-Fleet]. Their descriptions are in intros/unit-options.md.
import { bundleLimits } from '../../packages/core/src/files/manifest.ts';
import { maxSources } from '../../packages/core/src/files/sources.ts';
import { diskMaxRange } from '../../packages/core/src/options/disk-max.ts';
import { fleetSection } from '../../packages/core/src/options/option-values.ts';
import { maxPatterns } from '../../packages/core/src/options/preferences.ts';
import {
  fleetOptions,
  maxNames,
  parseRequirements,
} from '../../packages/core/src/options/requirements.ts';
import { maxPorts } from '../../packages/core/src/options/resources.ts';
import { maxRoutes } from '../../packages/core/src/options/route-lines.ts';
import { formatBytes } from '../../packages/core/src/text/quantities.ts';
import { formatTimeSpan } from '../../packages/core/src/text/time-span.ts';
import { needsRestart } from '../../packages/core/src/unit-file/compare.ts';
import { parseUnitFile } from '../../packages/core/src/unit-file/parser.ts';
import type { UnitFile } from '../../packages/core/src/unit-file/parser.ts';
import { fillIntro } from './intro.ts';
import { allowedValues } from './sandbox-options-page.ts';

/** An option's heading, and the text up to the next heading. */
const optionSection = /^### (\w+)=\n((?:(?!^##)[^])*)/gm;

export function unitOptionsPage(): string {
  const page = fillIntro('unit-options.md', { ...limits(), ...defaults() });
  const undescribed = new Set<string>(fleetOptions);
  const text = page.replace(optionSection, (section, option: string, description: string) => {
    if (!undescribed.has(option))
      throw new Error(`intros/unit-options.md: ${option}= is not declared, or occurs twice`);
    if (description.trim() !== '') undescribed.delete(option);
    return `${section}Restart on change: ${restart(option)}. In a sandbox: ${inSandbox(option)}.\n\n`;
  });
  if (undescribed.size > 0)
    throw new Error(`intros/unit-options.md lacks a description of ${[...undescribed].join(', ')}`);
  return text;
}

function limits(): Record<string, string | number> {
  return {
    maxNames,
    maxPatterns,
    maxPorts,
    maxRoutes,
    maxSources,
    maxEntries: bundleLimits.entries.toLocaleString('en-US'),
    maxGibibytes: bundleLimits.bytes / 1024 ** 3,
    leastDisk: formatBytes(diskMaxRange.least),
    mostDisk: formatBytes(diskMaxRange.most),
  };
}

/** Returns what the parser assumes for services that do not set the options. */
function defaults(): Record<string, string | number> {
  const parse = (...lines: string[]) =>
    parseRequirements(serviceWith(...lines), 'web.service').requirements;
  const { availability, reschedule } = parse('Reschedule=on-failure');
  const routed = parse('Ports=auto', 'Route=example.com');
  const command = parse('Check=exec true').check;
  const { drainMs } = routed.replacement;
  if (reschedule === null || routed.check === null || command === null || drainMs === null)
    throw new Error('the sample units of unit-options-page.ts are no longer valid');
  return {
    rescheduleDelay: formatTimeSpan(reschedule.delayMs),
    rescheduleMaxDelay: formatTimeSpan(reschedule.maxDelayMs),
    rescheduleLimit: reschedule.limit,
    rescheduleReset: formatTimeSpan(reschedule.resetMs),
    checkInterval: formatTimeSpan(routed.check.intervalMs),
    checkTimeout: formatTimeSpan(routed.check.timeoutMs),
    checkStart: formatTimeSpan(routed.check.startMs),
    commandInterval: formatTimeSpan(command.intervalMs),
    commandTimeout: formatTimeSpan(command.timeoutMs),
    maxUnavailable: availability.maxUnavailable.amount,
    minReady: formatTimeSpan(availability.minReadyMs),
    routedMinReady: formatTimeSpan(routed.availability.minReadyMs),
    drain: formatTimeSpan(drainMs),
  };
}

function serviceWith(...lines: string[]): UnitFile {
  return parseUnitFile(`[Service]\nExecStart=/bin/web\n[${fleetSection}]\n${lines.join('\n')}\n`);
}

function restart(option: string): string {
  // musterctl records the files in [X-Files], and it is that section which causes the restart.
  if (option === 'Files') return 'if the contents or destinations change';
  const restartsWith = (value: string): boolean =>
    needsRestart(serviceWith(), serviceWith(`${option}=${value}`));
  if (restartsWith('1')) return 'yes';
  return restartsWith('auto') ? 'if `auto` is added or removed' : 'no';
}

function inSandbox(option: string): string {
  // `confineUnit` drops this line before it applies the allow-list.
  if (option === 'Strategy')
    return 'ignored, so a blue-green unit gets a rolling update and a warning';
  return allowedValues(fleetSection).find(({ names }) => names.includes(option))?.text ?? 'refused';
}
