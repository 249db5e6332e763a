import { httpRequestOnce } from '@muster/client/exchange';
import type { HttpResponse } from '@muster/client/exchange';
import { acmeAccountCredential, acmeRootCredential } from '@muster/core/model/credential';
import { parseExternalAccount } from '@muster/core/routes/external-account';
import { backoffMs } from '@muster/core/runtime/backoff';
import type { Clock } from '@muster/core/runtime/clock';
import { errorCodeOrText, messageOf } from '@muster/core/runtime/errors';
import { signAccountBinding, signAcmeRequest } from './account-key.ts';
import { errorFromResponse, parseAcmeResponse, parseRetryAfter } from './acme-responses.ts';
import { AcmeError } from './issuers.ts';
import type { AcmeOrderRequest } from './issuers.ts';

export interface AcmeOrderOptions extends AcmeOrderRequest {
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** An order ends before the next attempt is due, which another leader could begin. */
const orderTimeoutMs = 12 * 60_000;
/** This time limits a pause after an error, and a validation that is unlikely to succeed. */
const patienceMs = 180_000;
const maxPollPauseMs = 30_000;
const requestTimeoutMs = 30_000;
const maxBadNonces = 20;
const maxRetries = 3;
const untrustedCodes = /^(?:UNABLE_TO_(?:VERIFY|GET_ISSUER)|SELF_SIGNED|DEPTH_ZERO_SELF_SIGNED)/;

/** Makes the requests of one ACME order, within its timeout. All methods throw `AcmeError`. */
export class AcmeOrderClient {
  readonly #options: AcmeOrderOptions;
  readonly #beganAt: number;
  readonly #endsAt: number;
  #nonceUrl = '';
  #nonce: string | null = null;
  #account: string | null = null;

  constructor(options: AcmeOrderOptions) {
    this.#options = options;
    this.#beganAt = options.clock.monotonic();
    this.#endsAt = this.#beganAt + orderTimeoutMs;
  }

  /**
   * Finds the key's account, which the CA creates if it has none or has forgotten it.
   * @returns the URL for new orders
   */
  async signIn(): Promise<string> {
    const answer = await this.#withRetries(() => this.#send('GET', this.#options.directory));
    const urls = parseAcmeResponse(answer, 'directory', (f) => ({
      nonce: f.text('newNonce'),
      account: f.text('newAccount'),
      order: f.text('newOrder'),
    }));
    this.#nonceUrl = urls.nonce;
    this.#account = null;
    try {
      this.#account = locationHeaderOf(await this.#findOrCreateAccount(urls.account));
    } catch (error) {
      if (!isAcmeProblem(error, 'externalAccountRequired')) throw error;
      throw new AcmeError(
        `the CA requires an external account; store its "KEY_ID HMAC_KEY": musterctl secret set ${acmeAccountCredential} FILE`,
      );
    }
    return urls.order;
  }

  async #findOrCreateAccount(url: string): Promise<HttpResponse> {
    const { accountKey, externalAccount } = this.#options;
    if (externalAccount === undefined) return this.ask(url, { termsOfServiceAgreed: true });
    const account = parseExternalAccount(externalAccount);
    if (typeof account === 'string') throw new AcmeError(`${acmeAccountCredential} ${account}`);
    try {
      // Some CAs accept a binding only once, so it is sent only if the key has no account yet.
      return await this.ask(url, { onlyReturnExisting: true });
    } catch (error) {
      if (!(error instanceof AcmeError)) throw error;
      if (error.facts.isTransient === true || error.facts.retryAfterMs !== undefined) throw error;
    }
    return this.ask(url, {
      termsOfServiceAgreed: true,
      externalAccountBinding: signAccountBinding(accountKey, account, url),
      ...(account.email !== undefined && { contact: [`mailto:${account.email}`] }),
    }).catch((error: unknown) => {
      if (!(error instanceof AcmeError) || error.facts.isTransient === true) throw error;
      const message = `${error.message}; check the secret ${acmeAccountCredential}`;
      throw new AcmeError(message, error.facts);
    });
  }

  /** Sends a signed request, and retries it only if the CA rejects its nonce. */
  async post(url: string, content: object | null): Promise<HttpResponse> {
    for (let refused = 0; ; refused += 1) {
      if (this.#nonce === null) await this.#send('HEAD', this.#nonceUrl);
      const nonce = this.#nonce;
      if (nonce === null) throw new AcmeError('the CA has sent no nonce');
      this.#nonce = null;
      const header = { url, nonce, kid: this.#account };
      const body = signAcmeRequest(this.#options.accountKey, header, content);
      try {
        return await this.#send('POST', url, body);
      } catch (error) {
        if (!isAcmeProblem(error, 'badNonce') || refused >= maxBadNonces) throw error;
      }
    }
  }

  /**
   * Like `post`, but also retries if the CA is busy or does not respond, so the request may arrive
   * twice. It retries a 404 too, because a replica of the CA may not know a new URL yet.
   */
  ask(url: string, content: object | null): Promise<HttpResponse> {
    return this.#withRetries(() => this.post(url, content), true);
  }

  read(url: string): Promise<HttpResponse> {
    return this.ask(url, null);
  }

  /**
   * Waits before the next poll of a resource. Its `Retry-After` is an estimate, not a rate limit:
   * ZeroSSL names a day even if it finishes in minutes.
   */
  pauseAfter(answer: HttpResponse, polls: number): Promise<void> {
    const askedMs = parseRetryAfter(answer, this.#options.clock.now()) ?? 0;
    return this.pauseOrThrow(tooSlow(), polls, Math.min(askedMs, maxPollPauseMs));
  }

  /** Tells whether the order will have outlasted `patienceMs` when the answer's `Retry-After` ends. */
  isOverdue(answer: HttpResponse): boolean {
    const { clock } = this.#options;
    const askedMs = parseRetryAfter(answer, clock.now()) ?? 0;
    return clock.monotonic() + askedMs >= this.#beganAt + patienceMs;
  }

  /** Waits before a retry, or throws `error` if the pause is long or the order would time out. */
  async pauseOrThrow(
    error: AcmeError,
    tries: number,
    askedMs = error.facts.retryAfterMs ?? 0,
  ): Promise<void> {
    const { clock, signal } = this.#options;
    const ms = Math.max(askedMs, backoffMs(tries, 1000, 5000));
    if (ms >= patienceMs || clock.monotonic() + ms >= this.#endsAt) throw error;
    await clock.sleep(ms, signal);
  }

  /** Retries after transient errors. Use it only for requests that are safe to send twice. */
  async #withRetries(request: () => Promise<HttpResponse>, mayLag = false): Promise<HttpResponse> {
    for (let tries = 1; ; tries += 1) {
      try {
        return await request();
      } catch (error) {
        if (!(error instanceof AcmeError) || tries > maxRetries) throw error;
        const { isTransient, retryAfterMs, isNotFound } = error.facts;
        if (!isTransient && !retryAfterMs && !(mayLag && isNotFound)) throw error;
        await this.pauseOrThrow(error, tries);
      }
    }
  }

  async #send(method: string, address: string, body?: string): Promise<HttpResponse> {
    const { clock, signal, ca } = this.#options;
    const url = URL.canParse(address) ? new URL(address) : null;
    if (url?.protocol !== 'https:')
      throw new AcmeError(`the CA's URL ${address} does not use https`);
    if (clock.monotonic() >= this.#endsAt) throw tooSlow();
    const headers = body === undefined ? {} : { 'content-type': 'application/jose+json' };
    const options = { method, headers, body, ca, signal, limitMs: requestTimeoutMs };
    const answer = await httpRequestOnce(url, options).catch((error: unknown) => {
      const isUntrusted = untrustedCodes.test(errorCodeOrText(error));
      const remedy = isUntrusted
        ? `; store its root certificate: musterctl secret set ${acmeRootCredential} FILE`
        : '';
      const message = `the request to the CA at ${url.host} has failed: ${messageOf(error)}${remedy}`;
      throw new AcmeError(message, { isTransient: !isUntrusted && !signal.aborted });
    });
    const nonce = answer.headers['replay-nonce'];
    if (typeof nonce === 'string' && /^[\w-]+$/.test(nonce)) this.#nonce = nonce;
    if (answer.status >= 300) throw errorFromResponse(answer, clock.now());
    return answer;
  }
}

function tooSlow(): AcmeError {
  return new AcmeError(`the CA needs more than ${orderTimeoutMs / 60_000} minutes for the order`);
}

export function isAcmeProblem(error: unknown, type: string): boolean {
  return error instanceof AcmeError && error.facts.type === type;
}

export function locationHeaderOf({ headers: { location } }: HttpResponse): string {
  if (location === undefined) throw new AcmeError("the CA's answer lacks the header Location");
  return location;
}
