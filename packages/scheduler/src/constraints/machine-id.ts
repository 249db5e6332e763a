import { machineConstraint } from './constraint.ts';

/** `MachineID=` has to be the machine's id, or its first 8 digits. */
export const machineId = machineConstraint(['machineId'], (requirements, { id }) => {
  const wanted = requirements.machineId;
  if (wanted === null || wanted === id || wanted === id.slice(0, 8)) return null;
  return `MachineID=${wanted} is another machine`;
});
