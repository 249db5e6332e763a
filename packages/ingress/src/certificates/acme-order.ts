import type { HttpResponse } from '@muster/client/exchange';
import type { JsonFields } from '@muster/core/text/json-fields';
import { createDomainCsr } from '@muster/trust/host-certificates';
import { createKey } from '@muster/trust/keys';
import { acmeErrorText, hasNonNullField, parseAcmeResponse } from './acme-responses.ts';
import { AcmeOrderClient, isAcmeProblem, locationHeaderOf } from './acme-order-client.ts';
import type { AcmeOrderOptions } from './acme-order-client.ts';
import { checkCertificateChain } from './check-chain.ts';
import { AcmeError } from './issuers.ts';
import type { IssuedCertificate } from './issuers.ts';

/**
 * Orders a certificate with a new key for one host (RFC 8555). The proxies answer every challenge,
 * so nothing has to be prepared. The CA's default profile and lifetime apply.
 * @throws {AcmeError}
 */
export async function orderCertificate(options: AcmeOrderOptions): Promise<IssuedCertificate> {
  const requests = new AcmeOrderClient(options);
  return carryOut(requests, options).catch((error: unknown) => {
    if (!isAcmeProblem(error, 'accountDoesNotExist')) throw error;
    return carryOut(requests, options);
  });
}

async function carryOut(
  requests: AcmeOrderClient,
  { host, reachesProxies }: AcmeOrderOptions,
): Promise<IssuedCertificate> {
  const identifiers = [{ type: 'dns', value: host }];
  let response = await requests.ask(await requests.signIn(), { identifiers });
  const url = locationHeaderOf(response);
  const order = <T>(read: (f: JsonFields) => T): T => parseAcmeResponse(response, 'order', read);
  // The CA may return an unfinished order from an earlier attempt, so handle every status.
  if (statusOf(response) === 'pending') {
    for (const each of order((f) => f.listOfTexts('authorizations')))
      await authorize(requests, each, reachesProxies);
    response = await pollWhile(['pending'], requests, { url });
  }
  const key = createKey();
  if (statusOf(response) === 'ready') {
    const csr = (await createDomainCsr(key, host)).toString('base64url');
    const finalize = order((f) => f.text('finalize'));
    response = await requests.post(finalize, { csr }).catch(async (error: unknown) => {
      if (!(error instanceof AcmeError)) throw error;
      if (!error.facts.isTransient && !error.facts.isNotFound) throw error;
      // Read the order again: only the response may have been lost, and the certificate may exist.
      await requests.pauseOrThrow(error, 1);
      const present = await requests.read(url);
      return statusOf(present) === 'ready' ? requests.post(finalize, { csr }) : present;
    });
  }
  // A replica of the CA may still say `ready` after the order was finalized.
  response = await pollWhile(['processing', 'ready'], requests, { url, last: response });
  if (statusOf(response) !== 'valid') {
    const reason = order(acmeErrorText) ?? `the order is ${statusOf(response)}`;
    throw new AcmeError(`the CA has issued no certificate: ${reason}`);
  }
  const { body } = await requests.read(order((f) => f.text('certificate')));
  return checkCertificateChain(body, { key, host });
}

async function authorize(
  requests: AcmeOrderClient,
  url: string,
  reachesProxies: Promise<boolean> | undefined,
): Promise<void> {
  let response = await requests.read(url);
  const challenge = <T>(read: (f: JsonFields) => T): T | undefined =>
    parseAcmeResponse(response, 'authorization', (f) => {
      const all = hasNonNullField(f, 'challenges') ? f.objects('challenges') : [];
      return all.filter((each) => each.text('type') === 'http-01').map(read)[0];
    });
  if (statusOf(response) === 'pending') {
    const offered = challenge((f) => ({ url: f.text('url'), status: f.text('status') }));
    if (offered === undefined) throw new AcmeError('the CA does not offer the challenge http-01');
    if (offered.status === 'pending')
      response = await requests.ask(offered.url, {}).catch((error: unknown) => {
        // If only the first response was lost, the CA is validating already, and refuses the repeat.
        if (error instanceof AcmeError && error.facts.isConflict) return response;
        throw error;
      });
    let polls = 0;
    do {
      polls += 1;
      // A CA may keep a challenge pending that it cannot pass (RFC 8555, section 8.2).
      if (requests.isOverdue(response)) {
        const soFar = challenge(acmeErrorText);
        if (soFar !== undefined) throw notValidated(soFar);
        if ((await reachesProxies) === false)
          throw notValidated(
            'the challenge stays pending, and the host does not lead to the proxies',
          );
      }
      await requests.pauseAfter(response, polls);
      response = await requests.read(url);
    } while (statusOf(response) === 'pending');
  }
  if (statusOf(response) === 'valid') return;
  throw notValidated(challenge(acmeErrorText) ?? `the authorization is ${statusOf(response)}`);
}

function notValidated(reason: string): AcmeError {
  return new AcmeError(`the CA could not validate the host: ${reason}`);
}

async function pollWhile(
  statuses: readonly string[],
  requests: AcmeOrderClient,
  { url, last }: { readonly url: string; readonly last?: HttpResponse },
): Promise<HttpResponse> {
  let response = last ?? (await requests.read(url));
  for (let polls = 1; statuses.includes(statusOf(response)); polls += 1) {
    await requests.pauseAfter(response, polls);
    response = await requests.read(url);
  }
  return response;
}

function statusOf(response: HttpResponse): string {
  return parseAcmeResponse(response, 'resource', (f) => f.text('status'));
}
