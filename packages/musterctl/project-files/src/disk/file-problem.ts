export { describeFsError } from '@muster/core/runtime/file-problem';
