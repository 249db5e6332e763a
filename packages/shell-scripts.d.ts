/** Importing a shell script gives its text. CONTRIBUTING.md says how to add one. */
declare module '*.sh' {
  const text: string;
  export default text;
}
