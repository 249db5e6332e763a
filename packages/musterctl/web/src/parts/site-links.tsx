import type { RoutesBody } from '@muster/protocol/bodies';
import { ShowMoreList } from './controls.tsx';
import { usePolledJson } from './hooks.ts';
import { Text } from './text.tsx';

export function SiteLinks({ project }: { project: string }) {
  const { value } = usePolledJson<RoutesBody>('v1/routes', project, 15_000);
  const routes = value?.routes.filter((each) => each.project === project && !each.redirectTo);
  return (
    <ShowMoreList class="sites" items={routes ?? []} first={6}>
      {({ isPlain, host, path }) => {
        const url = `${isPlain ? 'http' : 'https'}://${host}${path}`;
        const text = <Text of={url} limit={300} />;
        if (host.includes('*')) return text;
        return (
          <a href={url} target="_blank" rel="noreferrer">
            {text}
          </a>
        );
      }}
    </ShowMoreList>
  );
}
