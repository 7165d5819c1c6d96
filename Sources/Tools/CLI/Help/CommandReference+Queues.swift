extension CommandReference {
    /// The word that all of these begin with.
    static let queue = "queue"

    static let queueCommands: [CommandReference] = [
        CommandReference(
            name: "queue put", chapter: .queues, synopsis: ["NAME PAYLOAD", "NAME --file PATH"], summary: "add a job and print its ID",
            details: [
                "If the ID is in use, adds nothing, says so on standard error, and still exits with 0.",
                "It can be a step of a transaction. From a shell, put -- before NAME if PAYLOAD may be - or start with --.",
            ],
            options: [
                Option(name: "--id", value: "ID", meaning: "the job's ID, which is in use until the job succeeds or is cancelled"),
                Option(name: "--delay", value: "TIME", meaning: "do not run the job before this time has passed"),
                Option(name: "--file", value: "PATH", meaning: "in place of PAYLOAD: a file's exact bytes; - for standard input"),
            ],
            arguments: [.queue, .value],
            examples: [
                ("queue put mail ada@example.com --id welcome-ada", "welcome-ada"),
                ("transaction 'set user/grace new; queue put mail grace@example.com'", "OK\n0000000000000007-0001"),
            ]),
        CommandReference(
            name: "queue work", chapter: .queues, synopsis: ["NAME -- COMMAND…"], summary: "run a command for each job",
            details: [
                "The command gets the payload on standard input. Its environment has SWIFTWATER_QUEUE, SWIFTWATER_JOB_ID,",
                "SWIFTWATER_JOB_ATTEMPT and SWIFTWATER_JOB_TOKEN, a fencing token. A job runs at least once.",
                "Exit status 0 finishes the job. Any other fails it, with the end of the command's standard error as its error.",
                "If the command cannot be started, the worker exits with 2. It outlasts outages of the cluster.",
                "",
                "After Ctrl-C or SIGTERM, the worker takes no more jobs, and exits once its commands have finished.",
                "A second signal, a timeout or a lost lease fails the job: the command and all its descendants receive SIGTERM,",
                "and SIGKILL \(SupervisedCommand.graceSeconds) seconds later. They are also killed if the worker is, and before its lease can expire.",
            ],
            options: [
                Option(
                    name: "--concurrency", value: "N", meaning: "commands to run at once (default 1, at most \(WorkOrder.mostCommands))"),
                Option(name: "--attempts", value: "N", meaning: "make a job a dead letter after this many attempts (default 5)"),
                Option(name: "--backoff", value: "TIME", meaning: "delay after the first failure, which then doubles (default 1s)"),
                Option(name: "--limit", value: "N", meaning: "most jobs that run at once, among all workers (default: no limit)"),
                Option(name: "--keep", value: "TIME", meaning: "keep a successful job's ID in use for this long"),
                Option(
                    name: "--ttl", value: "10s", meaning: "return the jobs this long after the worker dies or disconnects (default 10s)"),
                Option(name: "--job-timeout", value: "TIME", meaning: "stop a command after this long (default: no limit)"),
                Option(name: "--until-empty", value: nil, meaning: "exit once no job is waiting, running or delayed"),
            ],
            arguments: [.queue, .program], examples: [("queue work mail --concurrency 8 -- ./send-mail", "")]),
        CommandReference(
            name: "queue show", chapter: .queues, synopsis: ["[NAME]", "--prefix PREFIX"],
            summary: "list queues, or one queue's jobs and their errors",
            details: [
                "A queue exists while it has jobs or dead letters. Each state is read separately, so a job that changes its state",
                "meanwhile may be missing or listed twice. With --output json, payloads are complete, and each job has a name,",
                "which retry and cancel accept in place of its ID.",
            ],
            options: [
                Option(name: "--state", value: "waiting|running|delayed|dead", meaning: "list only the jobs in this state"),
                Option(name: "--limit", value: "N", meaning: "jobs to list in each state (default \(QueueOrder.defaultRows); 0 for all)"),
                Option(name: "--prefix", value: nil, meaning: "list the queues whose names start with PREFIX"),
            ],
            arguments: [.queue],
            examples: [("queue show", "QUEUE  WAITING  RUNNING  DELAYED  DEAD\nmail        12        8        1     0")]),
        CommandReference(
            name: "queue retry", chapter: .queues, synopsis: ["NAME ID…", "NAME --all"], summary: "put dead letters back in their queue",
            details: ["Each keeps its ID, and gets all its attempts again. Exits with 1 if an ID is not that of a dead letter."],
            options: [Option(name: AllKeys.flag, value: nil, meaning: "retry every dead letter of the queue")],
            arguments: [.queue, .job], examples: [("queue retry mail welcome-ada", "retried 1 job")]),
        CommandReference(
            name: "queue cancel", chapter: .queues, synopsis: ["NAME ID…"], summary: "delete jobs or dead letters",
            details: [
                "A running job can no longer commit, but its worker is not interrupted. Exits with 1 if an ID is not found.",
                "To delete a whole queue: del --prefix NAME/",
            ],
            arguments: [.queue, .job], examples: [("queue cancel mail welcome-ada", "cancelled 1 job")]),
    ]
}
