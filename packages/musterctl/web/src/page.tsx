import { render } from 'preact';
import { App } from './app.tsx';
import { ClusterAutoRefresher } from './live/live-cluster.ts';
import { handleShortcutKey } from './parts/keys.tsx';

const live = new ClusterAutoRefresher(draw);

function draw(): void {
  render(<App live={live} />, document.body);
}

// Reload when a login link is pasted into an open tab, as a new hash alone loads nothing.
addEventListener('hashchange', () =>
  location.hash.startsWith('#link=') ? location.reload() : draw(),
);
addEventListener('keydown', handleShortcutKey);
void live.run();
draw();
