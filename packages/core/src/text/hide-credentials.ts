/** A user name alone is a secret only over HTTP, where it is often a token. A port is no password. */
const urlLogin = /(?<=https?:\/\/)[^\s/]+@|(?<=:\/\/)[^\s/:@]*:(?!\d+\/)\S*@/gi;
const joinToken = /(?<=muster1_)\w{8,}/g;

/** Replaces the logins of URLs and muster's tokens in a message, because messages end up in logs. */
export function hideCredentials(text: string): string {
  return hideUrlLogins(text).replace(joinToken, '***');
}

export function hideUrlLogins(text: string): string {
  return text.replace(urlLogin, '***@');
}

/** Cuts a line or a value after its first word or `=`, because the rest may be a secret. */
export function firstWordOnly(text: string): string {
  return text.replace(/(?<=[=\s]).+/s, '...');
}
