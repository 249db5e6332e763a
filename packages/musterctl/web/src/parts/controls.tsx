import type { ComponentChild } from 'preact';
import { useState } from 'preact/hooks';
import { formatNumber } from '../model/text.ts';
import { getUrlParam, setUrlParam } from './url-hash.ts';

/** A search field whose text is stored in the URL parameter `name`. */
export function SearchField({ name, label, hint }: { name: string; label: string; hint: string }) {
  return (
    <label class="field">
      {label}
      <input
        type="search"
        placeholder={hint}
        spellcheck={false}
        value={getUrlParam(name)}
        onInput={(event) => setUrlParam(name, event.currentTarget.value)}
      />
    </label>
  );
}

/** Returns the filter that is selected with the `FilterButtons` buttons. */
export const selectedFilter = (): string => getUrlParam('show') || 'all';

/** The names of filters are in people's bookmarks, so they stay when their labels change. */
const filterLabels: Readonly<Record<string, string>> = { wrong: 'problems', people: 'users' };

/** A group of filter buttons, each with the number of items that it selects. */
export function FilterButtons({ lists }: { lists: ReadonlyMap<string, readonly unknown[]> }) {
  return (
    <div class="choices" role="group" aria-label="Show">
      {[...lists].map(([name, { length }]) => (
        <button
          aria-pressed={selectedFilter() === name}
          onClick={() => setUrlParam('show', name === 'all' ? '' : name)}
        >
          {filterLabels[name] ?? name} <small>{formatNumber(length)}</small>
        </button>
      ))}
    </div>
  );
}

/** Shows the first items of a list and more on request, which keeps a large cluster fast. */
export function ShowMoreList<T>(props: {
  /** If present, the list gets a `div` of this class. */
  class?: string;
  items: readonly T[];
  first: number;
  children: (item: T) => ComponentChild;
}) {
  const { items, first, children } = props;
  const [limit, setLimit] = useState(first);
  const list = (
    <>
      {items.slice(0, limit).map((item) => children(item))}
      {items.length > limit && (
        <button class="more" data-row onClick={() => setLimit(limit + 100)}>
          {formatNumber(items.length - limit)} more …
        </button>
      )}
    </>
  );
  return props.class === undefined ? list : <div class={props.class}>{list}</div>;
}
