import { useLayoutEffect, useState } from 'preact/hooks';
import { loadFromStorage, saveToStorage } from '../live/storage.ts';
import { showShortcutsDialog } from './keys.tsx';
import { getUrlParam, parseUrlHash, searchHref, setUrlParam } from './url-hash.ts';

const tabs = [
  ['', 'Now'],
  ['projects', 'Projects'],
  ['units', 'Units'],
  ['events', 'Events'],
  ['routes', 'Routes'],
  ['cluster', 'Cluster'],
] as const;

const marks = { live: 'up', polling: 'changing', offline: 'failed' } as const;

export function Header(props: { contact: keyof typeof marks; hasRoutes: boolean }) {
  const { contact, hasRoutes } = props;
  const { view } = parseUrlHash();
  const shown = tabs.filter(([name]) => hasRoutes || name !== 'routes');
  return (
    <header>
      <a class="brand" href="#/">
        muster
      </a>
      <nav>
        {shown.map(([name, label]) => (
          <a href={`#/${name}`} aria-current={view === name && 'page'}>
            {label}
          </a>
        ))}
      </nav>
      <input
        type="search"
        aria-label="Find"
        placeholder="Find a unit or machine   /"
        spellcheck={false}
        value={view === 'units' ? getUrlParam('q') : ''}
        onFocus={(event) => event.currentTarget.select()}
        onInput={({ currentTarget: { value } }) =>
          parseUrlHash().view === 'units'
            ? setUrlParam('q', value)
            : location.assign(searchHref(value))
        }
      />
      <SchemeButton />
      <button
        class="keys"
        aria-label="Keyboard shortcuts"
        title="Keyboard shortcuts"
        onClick={showShortcutsDialog}
      >
        ?
      </button>
      <small class="contact">
        <i class={`mark ${marks[contact]}`} />
        {contact}
      </small>
    </header>
  );
}

/** Toggles between the system's colour scheme and the opposite one. */
function SchemeButton() {
  const [scheme, setScheme] = useState(loadFromStorage('scheme') ?? '');
  useLayoutEffect(() => {
    document.documentElement.style.colorScheme = scheme;
  }, [scheme]);
  const change = (): void => {
    const other = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
    const next = scheme === other ? '' : other;
    saveToStorage('scheme', next);
    setScheme(next);
  };
  return (
    <button aria-label="Dark or light mode" title="Dark or light mode" onClick={change}>
      ◐
    </button>
  );
}
