type Key = 'token' | 'scheme';

/** Takes the place of localStorage in a browser that forbids it. */
const forThisTab = new Map<Key, string>();

export function saveToStorage(key: Key, value: string): void {
  try {
    localStorage.setItem(`muster-${key}`, value);
  } catch {
    forThisTab.set(key, value);
  }
}

export function loadFromStorage(key: Key): string | null {
  try {
    return forThisTab.get(key) ?? localStorage.getItem(`muster-${key}`);
  } catch {
    return null;
  }
}
