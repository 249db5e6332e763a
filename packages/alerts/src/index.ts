export { createAlerts } from './create-alerts.ts';
export type { Alerts } from './create-alerts.ts';
