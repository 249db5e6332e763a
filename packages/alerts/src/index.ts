export { createAlerts } from './create-alerts.ts';
export type { AlertsComponent } from './create-alerts.ts';
