/** Whether a version is in a range as npm writes it. A part that is not understood counts as met. */
export function isInVersionRange(version: readonly number[], range: string): boolean {
  return range.split('||').some((alternative) =>
    alternative
      .replace(/(\S+)\s+-\s+(\S+)/, '>=$1 <=$2')
      .replace(/([<>=~^])\s+/g, '$1')
      .split(/\s+/)
      .every((comparison) => meets(version, comparison)),
  );
}

function meets(version: readonly number[], comparison: string): boolean {
  const [, operator, digits] = /^([<>]=?|[=~^])?v?(\d+(?:\.\d+){0,2})/.exec(comparison) ?? [];
  if (digits === undefined) return true;
  // Only the given numbers are compared, so 20.19.2 equals both 20 and 20.x.
  const differences = digits.split('.').map((each, i) => (version[i] ?? 0) - Number(each));
  const order = differences.find((each) => each !== 0) ?? 0;
  const [major, minor = 0] = differences;
  if (operator === '^') return order >= 0 && major === 0;
  if (operator === '~') return order >= 0 && major === 0 && minor === 0;
  if (order === 0) return operator !== '<' && operator !== '>';
  return operator?.startsWith(order < 0 ? '<' : '>') === true;
}
