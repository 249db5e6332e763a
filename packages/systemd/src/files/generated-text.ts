import { hash as digest } from 'node:crypto';

const generatedMark = '# Generated from a Quadlet file.';

/**
 * Prepends a checksum that ties a generated service to its Quadlet source. The generator cannot be
 * run again to verify a file, because the order of its output changes.
 */
export function addGeneratedChecksum(service: string, sourceHash: string): string {
  return `${generatedMark} sha1=${digest('sha1', sourceHash + service)}\n${service}`;
}

export function isGenerated(text: string): boolean {
  return text.startsWith(generatedMark);
}

/** Like `addGeneratedChecksum`, for a service whose `Files=` paths were rewritten for this machine. */
export function markAdapted(service: string, sourceHash: string): string {
  return `# Adapted to the files on this machine. sha1=${digest('sha1', sourceHash + service)}\n${service}`;
}

/** Returns whether the text has this hash, or was generated or adapted from a text that has it. */
export function matchesUnitFileHash(text: string, hash: string): boolean {
  if (digest('sha1', text) === hash) return true;
  const service = text.slice(text.indexOf('\n') + 1);
  return addGeneratedChecksum(service, hash) === text || markAdapted(service, hash) === text;
}
