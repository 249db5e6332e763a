/* The keyboard shortcuts. By design, none of them changes anything in the cluster. */

const help = [
  ['/', 'find a unit or machine'],
  ['1 2 3', 'Now, Units, Events'],
  ['4', 'Routes'],
  ['5', 'Cluster'],
  ['p', 'Projects'],
  ['j k', 'next and previous row'],
  ['Enter', 'open it'],
  ['Tab', 'next link or button'],
  ['Esc', 'leave a field, close this'],
  ['?', 'show these shortcuts'],
] as const;

export function ShortcutsDialog({ hasRoutes }: { hasRoutes: boolean }) {
  const shown = help.filter(([keys]) => hasRoutes || keys !== '4');
  return (
    <dialog aria-label="Keyboard shortcuts" onClick={(event) => event.currentTarget.close()}>
      <h2>Keyboard shortcuts</h2>
      <dl>
        {shown.map(([keys, what]) => (
          <>
            <dt>
              {keys.split(' ').map((key) => (
                <kbd>{key}</kbd>
              ))}
            </dt>
            <dd>{what}</dd>
          </>
        ))}
      </dl>
    </dialog>
  );
}

export const showShortcutsDialog = (): void => document.querySelector('dialog')?.showModal();

const actions: Readonly<Record<string, () => void>> = {
  '/': () => document.querySelector<HTMLInputElement>('header input')?.focus(),
  '1': () => location.assign('#/'),
  '2': () => location.assign('#/units'),
  '3': () => location.assign('#/events'),
  '4': () => document.querySelector<HTMLElement>('nav [href="#/routes"]')?.click(),
  '5': () => location.assign('#/cluster'),
  p: () => location.assign('#/projects'),
  j: () => moveBy(1),
  k: () => moveBy(-1),
  '?': showShortcutsDialog,
};

export function handleShortcutKey(event: KeyboardEvent): void {
  const { key, target, ctrlKey, metaKey, altKey } = event;
  if (ctrlKey || metaKey || altKey || event.isComposing) return;
  const isField = target instanceof HTMLElement && target.matches('input, select, textarea');
  const action = isField ? fieldAction(target, key) : actions[key];
  if (action === undefined) return;
  event.preventDefault();
  action();
}

function fieldAction(field: HTMLElement, key: string): (() => void) | undefined {
  if (key === 'Escape') return () => field.blur();
  return field.closest('header') && (key === 'Enter' || key === 'ArrowDown')
    ? () => moveBy(1)
    : undefined;
}

/** Moves the focus to the first link or button of another element with `data-row`. */
function moveBy(step: 1 | -1): void {
  const focusable = 'a[href], button';
  const stops = [...document.querySelectorAll<HTMLElement>('main [data-row]')].flatMap((row) => {
    const target = row.matches(focusable) ? row : row.querySelector<HTMLElement>(focusable);
    return target === null ? [] : [{ row, target }];
  });
  const at = stops.findIndex(({ row }) => row.contains(document.activeElement));
  stops[Math.max(0, at + step)]?.target.focus();
}
