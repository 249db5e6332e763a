import { tryOrNull } from '@muster/core/runtime/errors';
import { readIfPresent } from './application-files.ts';

interface AngularProject {
  readonly projectType?: string;
  readonly architect?: {
    readonly build?: {
      readonly builder?: string;
      readonly options?: { readonly outputPath?: string | { base?: string; browser?: string } };
    };
  };
}

/** Replaces `{angular}` with the output path in angular.json, and `{browser}` with its pages' subfolder. */
export function fillAngularPaths(text: string): string {
  if (!text.includes('{angular}')) return text;
  const projects: Record<string, AngularProject | null> =
    tryOrNull(() => JSON.parse(readIfPresent('angular.json') ?? '').projects) ?? {};
  const [name = '', project] =
    Object.entries(projects).find(([, each]) => each?.projectType !== 'library') ?? [];

  const { builder = '', options } = project?.architect?.build ?? {};
  const path = options?.outputPath;
  const { base = `dist/${name}`, browser = builder.endsWith(':application') ? 'browser' : '' } =
    typeof path === 'string' ? { base: path } : { ...path };
  return text
    .replace('{angular}', () => base.replace(/\/$/, ''))
    .replace('{browser}', () => browser && `/${browser}`);
}
