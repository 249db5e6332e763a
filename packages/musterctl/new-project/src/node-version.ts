/** Returns the version in a text such as `v22` or `22.11.0`, or null. */
export function parseNodeVersion(text: string): string | null {
  return /^v?(\d+(?:\.\d+){0,2})(?:\.x)*$/.exec(text)?.[1] ?? null;
}
