import { parseTimeSpan, parseUpdateWindow } from '@muster/core';
import type { UpdateGroupPatch } from '@muster/protocol';
import { UsageError } from '../args/errors.ts';

const maxSlots = 1000;
const maxSettleMs = 7 * 86_400_000;

/** Reads the words of `updates set [GROUP] KEY=VALUE…`. @throws {UsageError} */
export function parseUpdateSettings(words: readonly string[]): {
  readonly group: string;
  readonly patch: UpdateGroupPatch;
} {
  const [first = ''] = words;
  const hasGroup = !first.includes('=');
  const pairs = words.slice(hasGroup ? 1 : 0);
  if (pairs.length === 0) throw new UsageError('name a setting, such as slots=1');
  return {
    group: hasGroup ? first : 'default',
    patch: Object.assign({}, ...pairs.map(readSetting)),
  };
}

function readSetting(pair: string): UpdateGroupPatch {
  const [, key = '', value = ''] = /^(\w+)=(.*)$/s.exec(pair) ?? [];
  const refuse = (problem: string): never => {
    throw new UsageError(`${JSON.stringify(pair)}: ${problem}`);
  };
  switch (key) {
    case 'slots': {
      const slots = /^\d+$/.test(value) ? Number(value) : 0;
      return slots >= 1 && slots <= maxSlots
        ? { slots }
        : refuse(`it has to be a number from 1 to ${maxSlots}`);
    }
    case 'zone':
      return { zone: value === '' ? null : value };
    case 'window': {
      if (value === '') return { window: null };
      const window = parseUpdateWindow(value);
      return typeof window === 'string' ? refuse(window) : { window: value };
    }
    case 'settle': {
      const settleMs = Math.round(parseTimeSpan(value) ?? Infinity);
      return settleMs <= maxSettleMs
        ? { settleMs }
        : refuse('it has to be a time span of up to 7d, such as 90s or 1h');
    }
    default:
      return refuse(
        'the settings are slots=, zone=, window= and settle=; a value with blanks needs quotes',
      );
  }
}
