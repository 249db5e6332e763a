import type { Answer } from '@muster/client';
import type { Fields } from '@muster/core';
import { createHostRequest, createKey } from '@muster/trust';
import { errorIn, hasValue, readAnswer } from './acme-answers.ts';
import { AcmeRequests, isProblem, locationOf } from './acme-requests.ts';
import type { AcmeOptions } from './acme-requests.ts';
import { checkChain } from './check-chain.ts';
import { OrderError } from './issuers.ts';
import type { Issued } from './issuers.ts';

/**
 * Orders a certificate with a new key for one host (RFC 8555). The proxies answer every challenge,
 * so nothing has to be prepared. The CA's default profile and lifetime apply.
 * @throws {OrderError}
 */
export async function orderCertificate(options: AcmeOptions): Promise<Issued> {
  const requests = new AcmeRequests(options);
  return carryOut(requests, options.host).catch((error: unknown) => {
    if (!isProblem(error, 'accountDoesNotExist')) throw error;
    return carryOut(requests, options.host);
  });
}

async function carryOut(requests: AcmeRequests, host: string): Promise<Issued> {
  const identifiers = [{ type: 'dns', value: host }];
  let answer = await requests.ask(await requests.signIn(), { identifiers });
  const url = locationOf(answer);
  const order = <T>(read: (f: Fields) => T): T => readAnswer(answer, 'order', read);
  // The CA may return an order that an earlier attempt has left at any stage.
  if (statusOf(answer) === 'pending') {
    for (const each of order((f) => f.listOfTexts('authorizations')))
      await authorize(requests, each);
    answer = await pollWhile(['pending'], requests, { url });
  }
  const key = createKey();
  if (statusOf(answer) === 'ready') {
    const csr = (await createHostRequest(key, host)).toString('base64url');
    const finalize = order((f) => f.text('finalize'));
    answer = await requests.post(finalize, { csr }).catch(async (error: unknown) => {
      if (!(error instanceof OrderError)) throw error;
      if (!error.facts.isTransient && !error.facts.isNotFound) throw error;
      // Read the order again: only the response may have been lost, and the certificate may exist.
      await requests.pauseOrThrow(error, 1);
      const present = await requests.read(url);
      return statusOf(present) === 'ready' ? requests.post(finalize, { csr }) : present;
    });
  }
  // A replica of the CA may still say `ready` after the order was finalized.
  answer = await pollWhile(['processing', 'ready'], requests, { url, last: answer });
  if (statusOf(answer) !== 'valid') {
    const reason = order(errorIn) ?? `the order is ${statusOf(answer)}`;
    throw new OrderError(`the CA has issued no certificate: ${reason}`);
  }
  const { body } = await requests.read(order((f) => f.text('certificate')));
  return checkChain(body, { key, host });
}

async function authorize(requests: AcmeRequests, url: string): Promise<void> {
  let answer = await requests.read(url);
  const challenge = <T>(read: (f: Fields) => T): T | undefined =>
    readAnswer(answer, 'authorization', (f) => {
      const all = hasValue(f, 'challenges') ? f.objects('challenges') : [];
      return all.filter((each) => each.text('type') === 'http-01').map(read)[0];
    });
  if (statusOf(answer) === 'pending') {
    const offered = challenge((f) => ({ url: f.text('url'), status: f.text('status') }));
    if (offered === undefined) throw new OrderError('the CA does not offer the challenge http-01');
    if (offered.status === 'pending') answer = await requests.ask(offered.url, {});
    let polls = 0;
    do {
      polls += 1;
      // The CA may retry for longer than we wait (RFC 8555, section 8.2), so note its last error.
      const soFar = challenge(errorIn);
      await requests.pauseAfter(answer, polls).catch((error: unknown) => {
        throw soFar === undefined ? error : notValidated(soFar);
      });
      answer = await requests.read(url);
    } while (statusOf(answer) === 'pending');
  }
  if (statusOf(answer) === 'valid') return;
  throw notValidated(challenge(errorIn) ?? `the authorization is ${statusOf(answer)}`);
}

function notValidated(reason: string): OrderError {
  return new OrderError(`the CA could not validate the host: ${reason}`);
}

async function pollWhile(
  statuses: readonly string[],
  requests: AcmeRequests,
  { url, last }: { readonly url: string; readonly last?: Answer },
): Promise<Answer> {
  let answer = last ?? (await requests.read(url));
  for (let polls = 1; statuses.includes(statusOf(answer)); polls += 1) {
    await requests.pauseAfter(answer, polls);
    answer = await requests.read(url);
  }
  return answer;
}

function statusOf(answer: Answer): string {
  return readAnswer(answer, 'resource', (f) => f.text('status'));
}
