/**
 * Returns the tag with the highest version among those that match a pattern such as `v1.*`.
 *
 * A `*` stands only for numbers and the dots between them. As a shell pattern, `v*` would also take
 * `v2.0.0-rc1` and `vendor-import` to production. `v*-rc*` follows release candidates on purpose.
 */
export function highestMatchingTag(tags: readonly string[], pattern: string): string | undefined {
  const literals = pattern.split(/\*+/).map((part) => RegExp.escape(part));
  const expression = new RegExp(`^${literals.join(String.raw`(\d+(?:\.\d+)*)`)}$`);
  const matches = tags.flatMap((tag) => {
    const [, ...versions] = expression.exec(tag) ?? [];
    return versions.length === 0 ? [] : { tag, versions };
  });
  matches.sort((a, b) =>
    firstNonZero(a.versions.map((version, i) => compareVersions(version, b.versions[i] ?? ''))),
  );
  return matches.at(-1)?.tag;
}

function compareVersions(a: string, b: string): number {
  const [left, right] = [a.split('.'), b.split('.')];
  const differences = left.map((number, i) => Number(number) - Number(right[i] ?? 0));
  return firstNonZero([...differences, left.length - right.length]);
}

function firstNonZero(numbers: readonly number[]): number {
  return numbers.find((each) => each !== 0) ?? 0;
}
