/** A user name alone is a secret only over HTTP, where it is often a token. A port is no password. */
const urlLogin = /(?<=https?:\/\/)[^\s/]+@|(?<=:\/\/)[^\s/:@]*:(?!\d+\/)\S*@/gi;
/** A query ends before the punctuation of a sentence, and before the destination in `Files=`. */
const urlQuery = /(:\/\/[^\s"'?]{1,2000}\?)[^\s"']+?(?=:\/(?!\/)|:%|[:,.)]?(?:[\s"']|$))/g;
const joinToken = /(?<=muster1_)\w{8,}/g;

/** Replaces the logins and queries of URLs and muster's tokens in a message, because messages end up in logs. */
export function hideCredentials(text: string): string {
  return hideUrlSecrets(text).replace(joinToken, '***');
}

export function hideUrlSecrets(text: string): string {
  return text.replace(urlLogin, '***@').replace(urlQuery, '$1***');
}

/** Whether an option holds a command, variables or data, in which passwords are common. */
export function mayHoldSecret(option: string): boolean {
  return /^(?:Exec|\w*Environment|SetCredential|StandardInput\w|RouteAuth)/.test(option);
}

/** Cuts a line or a value after its first word, `=` or `NAME:`, because the rest may be a secret. */
export function firstWordOnly(text: string): string {
  return text.replace(/(?<=[=\s]|\w:(?!\/)).+/s, '...');
}
