// Merges this node's problems with those that the nodes have reported, so that each cause appears once.

// A hub's summary of the peers' reports, which the page shows in full.
const isSummary = ({ code, severity }) => code === "E_NO_ROUTER" && severity === "warning";

// `groups` are the `problems` of /v1/nodes, which only hubs and admins' nodes have. They lag behind
// `status` and lack the fixes, so this node's own reports in them are replaced.
export function findCauses({ self, health }, groups) {
  const ownSubject = `${self.role === "hub" ? "hub" : "node"} ${self.name}`;
  const shared = new Set(groups.map(({ subject }) => subject));
  const keyOf = (subject, { code, severity, text }) => JSON.stringify(subject ?? [code, severity, text]);
  const hasOutage = groups.some(({ reports }) => reports.some(({ code }) => code === "E_NO_ROUTER"));

  const own = new Map();
  for (const problem of health) {
    if (hasOutage && isSummary(problem)) continue;
    const subject = problem.subject !== ownSubject || shared.has(ownSubject) ? problem.subject : null;
    const key = keyOf(subject, problem);
    if (!own.has(key)) own.set(key, { subject, reports: [], nodes: [self.name], count: 1, isOwn: true });
    own.get(key).reports.push(problem);
  }

  const remote = [];
  for (const group of groups) {
    const cause = own.get(keyOf(group.subject, group.reports[0]));
    if (cause) {
      const isNews = (report) => report.node !== self.name
        && !cause.reports.some(({ code, severity }) => code === report.code && severity === report.severity);
      Object.assign(cause, { nodes: group.nodes, count: group.count, reports: [...cause.reports, ...group.reports.filter(isNews)] });
    } else if (group.count > 1 || group.nodes[0] !== self.name) {
      remote.push(group);
    }
  }
  return { own: [...own.values()], remote };
}
