export { nothingNotified } from './plan-changes.ts';
export type { Look } from './plan-changes.ts';
export { reportCauses } from './reporter.ts';
export { createSender } from './sender.ts';
export { subjectsOf, withoutNames } from './subjects.ts';
export { vanishedMachines } from './vanished-machines.ts';
