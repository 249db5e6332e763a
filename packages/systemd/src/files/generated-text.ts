import { hash as digest } from 'node:crypto';

const generatedMark = '# Generated from a Quadlet file.';

/**
 * Puts a line before a generated service that ties it to its source. The generator cannot be run
 * again to check a file, because the order of its output changes.
 */
export function markGenerated(service: string, sourceHash: string): string {
  return `${generatedMark} sha1=${digest('sha1', sourceHash + service)}\n${service}`;
}

export function isGenerated(text: string): boolean {
  return text.startsWith(generatedMark);
}

/** Like `markGenerated`, for a service whose paths of files lead to the store of this machine. */
export function markAdapted(service: string, sourceHash: string): string {
  return `# Adapted to the files on this machine. sha1=${digest('sha1', sourceHash + service)}\n${service}`;
}

/** Returns whether the text has this hash, or was made of the text that has it. */
export function matchesHash(text: string, hash: string): boolean {
  if (digest('sha1', text) === hash) return true;
  const service = text.slice(text.indexOf('\n') + 1);
  return markGenerated(service, hash) === text || markAdapted(service, hash) === text;
}
