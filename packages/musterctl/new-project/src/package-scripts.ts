import type { PackageJson } from './application-files.ts';

/** With these, a package manager runs the script of another package.json. */
const otherPackageOption =
  / (?:-[wrFC]|-ws|--(?:workspaces?|filter|recursive|prefix|dir|cwd))(?:[ =]|$)/;

/** Returns the script that a simple command such as `npm run NAME` or `yarn NAME` runs, if any. */
export function scriptCalledBy(manifest: PackageJson, step: string): string | undefined {
  if (otherPackageOption.test(step.split(' -- ')[0] ?? '')) return undefined;
  const name = /^(?:npm|pnpm|yarn|bun) (?:run(?:-script)? )?([^\s-]\S*)(?: -.*)?$/.exec(step)?.[1];
  return name !== undefined && typeof manifest.scripts?.[name] === 'string' ? name : undefined;
}

/**
 * Splits commands into simple ones without their variables. Each call of a script is followed by
 * the commands of that script.
 */
export function expandScripts(
  manifest: PackageJson,
  commands: readonly string[],
  seen = new Set<string>(),
): string[] {
  const steps = commands.flatMap((command) => command.split(/[;&|\n]+/));
  return steps.flatMap((text) => {
    const step = text.trim().replace(/^(?:\w+=\S*\s+)*/, '');
    const name = scriptCalledBy(manifest, step);
    if (name === undefined || seen.has(name)) return step || [];

    seen.add(name);
    const scripts = ['pre', '', 'post'].map((prefix) => manifest.scripts?.[prefix + name]);
    const own = scripts.filter((script) => typeof script === 'string');
    return [step, ...expandScripts(manifest, own, seen)];
  });
}
