/** Returns the text of each page by its file name. */
export function serverPages(): Promise<Record<string, string>> {
  return Promise.resolve({});
}
