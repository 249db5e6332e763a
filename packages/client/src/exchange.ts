import http from 'node:http';
import https from 'node:https';
import { version } from '@muster/core/runtime/version';

export interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
}

interface ExchangeOptions extends Omit<https.RequestOptions, 'agent' | 'timeout'> {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** The timeout for the whole request, so that a response that trickles in ends too. */
  readonly limitMs: number;
}

const maxBytes = 256 * 1024;
/** Node would give each address of a name but the last only 250 ms, which is too little for a far host. */
const connecting = { autoSelectFamilyAttemptTimeout: 2000 };

/** Makes one HTTP request on a connection of its own. It follows no redirect. */
export function httpRequestOnce(
  url: URL,
  { body, limitMs, ...options }: ExchangeOptions,
): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const request = (url.protocol === 'https:' ? https : http).request(url, {
      ...options,
      agent: false,
      ...connecting,
      headers: {
        'user-agent': `muster/${version} node/${process.versions.node}`,
        ...options.headers,
      },
    });
    const fail = (error: Error): void => {
      clearTimeout(timer);
      // If all addresses of a name fail, Node reports that with an empty message.
      reject(error instanceof AggregateError ? (error.errors[0] as Error) : error);
      request.destroy();
    };
    const timeOut = (): void => fail(new Error(`no answer within ${limitMs / 1000} s`));
    const timer = setTimeout(timeOut, limitMs);
    request.on('error', fail).on('response', (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on('error', fail).on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > maxBytes) fail(new Error(`the answer has more than ${maxBytes} bytes`));
        else chunks.push(chunk);
      });
      response.on('end', () => {
        clearTimeout(timer);
        const { statusCode: status = 0, headers } = response;
        resolve({ status, headers, body: Buffer.concat(chunks).toString() });
      });
    });
    request.end(body);
  });
}
