import { ApiError } from '@muster/client';

const codes = {
  400: 'invalid-input',
  401: 'no-token',
  403: 'forbidden',
  413: 'too-large',
  415: 'not-json',
};

/** Makes an error that reaches the page in the same form as those of musterd. */
export function refusal(status: keyof typeof codes, message: string): ApiError {
  return new ApiError(status, { error: { code: codes[status], message } });
}
