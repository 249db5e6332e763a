import type { RouteAccessRules, RoutePath } from '../model/route.ts';

/** Returns rules that admit a request only if each of the given ones does. */
export function strictestAccessRules(all: readonly RouteAccessRules[]): RouteAccessRules {
  const union = (kind: keyof RouteAccessRules): string[] =>
    [...new Set(all.flatMap((rules) => rules[kind] ?? []))].sort();
  const [auth, allow] = [union('auth'), union('allow')];
  return { ...(auth.length > 0 && { auth }), ...(allow.length > 0 && { allow }) };
}

/** Whether `loaded` contains each rule of `needed`. */
export function enforcesAccessRules(loaded: RouteAccessRules, needed: RouteAccessRules): boolean {
  return (['auth', 'allow'] as const).every((kind) =>
    (needed[kind] ?? []).every((rule) => loaded[kind]?.includes(rule)),
  );
}

/** Returns the credentials with the passwords for these hosts, sorted. */
export function routePasswordCredentials(
  hosts: Iterable<{ readonly paths: readonly RoutePath[] }>,
): readonly string[] {
  return strictestAccessRules([...hosts].flatMap(({ paths }) => paths)).auth ?? [];
}
