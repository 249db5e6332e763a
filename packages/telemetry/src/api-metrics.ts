import type { ApiMetricsObserver } from '@muster/control/common/request-observer';
import type { MetricFactory } from './metric-factory.ts';

export function apiMetrics(factory: MetricFactory): ApiMetricsObserver {
  const requests = factory.counter(
    'muster_api_requests_total',
    'Finished API requests. The status is a class such as 2xx, or gone if the client left first.',
    ['route', 'method', 'status'],
  );
  const durations = factory.seconds(
    'muster_api_request_duration_seconds',
    'Time until the end of an API response, including streams.',
    ['route', 'method'],
  );
  const open = factory.gauge(
    'muster_api_open_requests',
    'API requests and streams that are open now.',
    ['route'],
  );
  return {
    request: ({ method, route }) => {
      const began = performance.now();
      open.inc({ route });
      return (status) => {
        open.dec({ route });
        durations.observe({ route, method }, (performance.now() - began) / 1000);
        requests.inc({ route, method, status: statusClass(status) });
      };
    },
  };
}

/** Returns a class such as `2xx`, or `gone` if the client did not wait for the answer. */
function statusClass(status: number | null): string {
  return status === null ? 'gone' : `${Math.floor(status / 100)}xx`;
}
