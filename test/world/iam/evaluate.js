// Reads a list of simulations from stdin, and prints whether IAM allows each of them.
const { runSimulation } = require('@cloud-copilot/iam-simulate')

async function main() {
  const allowed = []
  for (const simulation of JSON.parse(require('fs').readFileSync(0, 'utf8'))) {
    const out = await runSimulation(simulation, {})
    // The evaluator drops a key that the action lacks. Its verdict would then be about another request.
    if (out.resultType === 'error' || (out.results ?? [out.result]).some((r) => r.ignoredContextKeys?.length)) {
      throw new Error(JSON.stringify([simulation.request, out.errors ?? (out.results ?? [out.result]).map((r) => r.ignoredContextKeys)]))
    }
    allowed.push(out.overallResult === 'Allowed')
  }
  console.log(JSON.stringify(allowed))
}

main()
