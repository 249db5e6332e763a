import { downloadPackage } from '@muster/control/builds/download-package';
import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { MusterError } from '@muster/core/runtime/errors';
import type { DownloadLine } from '@muster/protocol/bodies';
import { downloadRequest } from '@muster/protocol/schemas/download-schemas';
import { endStreamOnClientClose, jsonLines } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath } from '../v1/read-request.ts';
import { buildCallerOf } from './operations.ts';

/** Each download may need 640 MiB of temporary disk space. */
const limitOf = perServer(() => new StreamLimit(4, 'downloads', 'busy'));
const progressMs = 1000;

export const downloadOperations = defineOperations({
  '/v1/projects/{project}/downloads': {
    POST: {
      deployers: 'project',
      summary: 'Downloads a package of the npm registry, and stores it as an upload.',
      description:
        "The download runs in the sandbox of the project's builds, and ends when the caller goes away. Each line of the response is one JSON object, and the last is `done` or `error`. No line comes while the download makes no progress.",
      handle: (exchange, context) => limitOf(context).run(() => postDownload(exchange, context)),
    },
  },
});

async function postDownload(exchange: HttpExchange, context: ControlContext): Promise<void> {
  const { req, res, signal } = exchange;
  const request = await readValidJson(exchange, downloadRequest);
  const [project, caller] = [projectInPath(exchange), buildCallerOf(exchange, context)];
  res.writeHead(200, { 'Content-Type': 'application/x-ndjson' }).flushHeaders();
  endStreamOnClientClose(req, res);

  let progress: DownloadLine | null = null;
  const onProgress = (line: DownloadLine): void => void (progress = line);
  const timer = setInterval(() => {
    if (progress !== null) res.write(jsonLines([progress]));
    // Silence tells the caller that the download is stuck. The later steps have their own timeouts.
    if (progress?.type === 'downloading') progress = null;
  }, progressMs);
  try {
    const download = { ...request, project, caller, signal, onProgress };
    res.end(jsonLines([await downloadPackage(context, download)]));
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof MusterError)) throw error;
    res.end(jsonLines([{ type: 'error', code: error.code, message: error.message }]));
  } finally {
    clearInterval(timer);
  }
}
