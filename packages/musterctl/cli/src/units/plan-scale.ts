import type { DesiredState } from '@muster/core/model/unit';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

/** The changes that give a template the requested number of instances. */
export interface ScalePlan {
  /** The instances that are missing or not launched, the lowest number first. */
  readonly start: readonly string[];
  /** The instances beyond the requested number, the highest number first. */
  readonly destroy: readonly string[];
}

/**
 * Compares the instances 1 to `count` with what exists. Instances without a number, such as
 * `web@blue`, are ignored.
 * @param template - a name such as `web@.service`
 */
export function planScale(
  template: string,
  count: number,
  units: readonly { readonly name: string; readonly desiredState: DesiredState }[],
): ScalePlan {
  const { prefix, type } = parseUnitName(template);
  const nameOf = (n: number): string => `${prefix}@${n}.${type}`;
  const launched = new Set(
    units.filter(({ desiredState }) => desiredState === 'launched').map(({ name }) => name),
  );
  const wanted = Array.from({ length: count }, (_, i) => nameOf(i + 1));
  const surplus = units.flatMap(({ name }) => {
    const parts = parseUnitName(name);
    if (parts.prefix !== prefix || parts.type !== type) return [];
    const isNumbered = /^[1-9]\d{0,8}$/.test(parts.instance ?? '');
    return isNumbered && Number(parts.instance) > count ? [Number(parts.instance)] : [];
  });
  return {
    start: wanted.filter((name) => !launched.has(name)),
    destroy: surplus.sort((a, b) => b - a).map(nameOf),
  };
}
