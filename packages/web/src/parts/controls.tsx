import type { ComponentChild } from 'preact';
import { useState } from 'preact/hooks';
import { number } from '../model/text.ts';
import { param, setParam } from './address.ts';

/** A search field whose text is stored in the URL parameter `name`. */
export function WordFilter({ name, label, hint }: { name: string; label: string; hint: string }) {
  return (
    <label class="field">
      {label}
      <input
        type="search"
        placeholder={hint}
        spellcheck={false}
        value={param(name)}
        onInput={(event) => setParam(name, event.currentTarget.value)}
      />
    </label>
  );
}

/** Returns the filter that is selected with the `Choices` buttons. */
export const choice = (): string => param('show') || 'all';

/** A group of filter buttons, each with the number of items that it selects. */
export function Choices({ lists }: { lists: ReadonlyMap<string, readonly unknown[]> }) {
  return (
    <div class="choices" role="group" aria-label="Show">
      {[...lists].map(([name, { length }]) => (
        <button
          aria-pressed={choice() === name}
          onClick={() => setParam('show', name === 'all' ? '' : name)}
        >
          {name} <small>{number(length)}</small>
        </button>
      ))}
    </div>
  );
}

/** Shows the first items of a list and more on request, which keeps a large cluster fast. */
export function Limited<T>({
  items,
  first,
  children,
}: {
  items: readonly T[];
  first: number;
  children: (item: T) => ComponentChild;
}) {
  const [limit, setLimit] = useState(first);
  return (
    <>
      {items.slice(0, limit).map((item) => children(item))}
      {items.length > limit && (
        <button class="more" data-row onClick={() => setLimit(limit + 100)}>
          {number(items.length - limit)} more …
        </button>
      )}
    </>
  );
}
