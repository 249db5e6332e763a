/** For apt, a name that ends with a dash asks for a removal. */
export function isDebianPackageName(name: string): boolean {
  return /^[a-z\d][a-z\d+.-]*[a-z\d+]$/.test(name);
}
