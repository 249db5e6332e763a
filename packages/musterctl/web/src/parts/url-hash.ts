import { isTemplate } from '../model/text.ts';

/* Parses the view and its filters from the URL hash, as in `#/units?show=wrong`. */

export function parseUrlHash(): { view: string; name: string; query: URLSearchParams } {
  const [, view = '', name = '', search] = /^#\/([^/?]*)\/?([^?]*)(.*)/.exec(location.hash) ?? [];
  // Unlike decodeURIComponent, URLSearchParams does not throw on a malformed name.
  const decoded = new URLSearchParams(`name=${name}`).get('name') ?? '';
  return { view, name: decoded, query: new URLSearchParams(search) };
}

export const getUrlParam = (name: string): string => parseUrlHash().query.get(name) ?? '';

/** Changes a filter of this view, without a new entry in the browser's history. */
export function setUrlParam(name: string, value: string): void {
  const { query } = parseUrlHash();
  if (value === '') query.delete(name);
  else query.set(name, value);
  const path = location.hash.split('?')[0] || '#/';
  history.replaceState(null, '', `${path}?${query.toString()}`.replace(/\?$/, ''));
  dispatchEvent(new Event('hashchange'));
}

export const machineHref = (id: string): string => `#/machine/${id}`;

export const projectHref = (name: string): string => `#/project/${name}`;

export const searchHref = (words: string): string => `#/units?q=${encodeURIComponent(words)}`;

export function unitHref(name: string, machine: string | null = null): string {
  return `#/unit/${encodeURIComponent(name).replace('%40', '@')}${machine === null ? '' : `?machine=${machine}`}`;
}

/** Links a template to a search for its instances, and any other unit to its own view. */
export function unitOrTemplateHref(name: string): string {
  return isTemplate(name) ? searchHref(name.slice(0, name.indexOf('@') + 1)) : unitHref(name);
}
