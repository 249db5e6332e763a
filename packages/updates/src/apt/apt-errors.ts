import { toShortLine } from '../short-line.ts';

const maxLength = 500;

/** Names the sources and files that apt could not fetch, each with its reason. */
export function describeDownloadErrors(output: string): string {
  // The line after "Err:" has the cause, such as a missing key, which the "E:" lines leave out.
  const fetches = [...output.matchAll(/^Err:\d+ (.*)\n +(.*)/gm)].map(
    ([, what, why]) => `${what}: ${why}`,
  );
  const changes = output.match(/(?<=^E: )Repository .*/gm) ?? [];
  const errors = [...new Set([...changes, ...fetches])];
  return toShortLine(errors.join('; ') || (output.match(/^E: .*/m)?.[0] ?? ''), maxLength);
}

/** Summarises the log of a failed freeze. Its first errors may be of sources that it left out. */
export function describeFreezeFailure(log: string): string {
  const last = log.match(/^E: .*/gm)?.at(-1);
  if (last === undefined) return describeInterruption(log);
  return toShortLine([...new Set([last, describeDownloadErrors(log)])].join(' - '), maxLength);
}

export function describeInstallFailure(log: string): string {
  // dpkg gives the reason in the line after the name of the package.
  const error = /^dpkg: (?:unrecoverable fatal )?error.*\n .*|^E: .*/m.exec(log);
  if (error === null) return describeInterruption(log);
  // For a package's script that is only the exit status, and the script's output has the cause.
  const [, ...outputs] = log.slice(0, error.index).split(/^(?:Setting up|Preparing to unpack) .*/m);
  const output = error[0].includes(' script ') ? outputs.at(-1)?.trim().slice(-300) : '';
  return toShortLine(output ? `${error[0]}, after: ${output}` : error[0], maxLength);
}

function describeInterruption(log: string): string {
  return toShortLine(`it was interrupted after: ${log.trim().split('\n').at(-1)}`, maxLength);
}
