export { describeFsError } from '@muster/core';
