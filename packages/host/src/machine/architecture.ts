import { machine } from 'node:os';

const names: readonly (readonly [RegExp, string])[] = [
  [/^x86_64$/, 'x86-64'],
  [/^i[3-6]86$/, 'x86'],
  [/^aarch64$/, 'arm64'],
  [/^arm(v\d.*l)?$/, 'arm'],
  [/^ppc64le$/, 'ppc64-le'],
];

/**
 * Returns systemd's name for the architecture, as in `ConditionArchitecture=`.
 * @param kernel - what `uname -m` prints. The other architectures of Node have the same name in both.
 */
export function architectureName(kernel: string = machine()): string {
  return names.find(([pattern]) => pattern.test(kernel))?.[1] ?? kernel;
}
