export { TransferProgress } from '@muster/cli-base/output/transfer-progress';
