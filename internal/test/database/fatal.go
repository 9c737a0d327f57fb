package database

// FatalCommit is a way to make PostgreSQL reply to COMMIT with a FATAL error whose SQLSTATE is of a class that otherwise means a
// rollback.
type FatalCommit struct {
	Name  string
	Since int      // the lowest server_version_num that has it
	Setup []string // run once in a database
	Write string   // a statement whose transaction gets the error
}

// FatalCommits are the known ways.
var FatalCommits = []FatalCommit{
	{
		// The timeout expires during the hash. The server next looks for interrupts after the commit, when it logs the duration.
		Name: "transaction_timeout", Since: 170000,
		Setup: []string{
			"CREATE TABLE late (n integer)",
			`CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS $$
			DECLARE data bytea := convert_to(repeat(repeat('x', 1000), 16000), 'UTF8');
			BEGIN SET log_duration = on;
			RETURN CASE WHEN set_config('transaction_timeout', '5', false) <> '' AND length(sha512(data)) > 0 THEN NEW END; END $$`,
			"CREATE CONSTRAINT TRIGGER late AFTER INSERT ON late DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION late()",
		},
		Write: "INSERT INTO late VALUES (1)",
	},
	{
		Name:  "exit_on_error",
		Setup: []string{"CREATE TABLE twice (n integer UNIQUE DEFERRABLE INITIALLY DEFERRED)"},
		Write: "INSERT INTO twice SELECT 1 FROM generate_series(1, 2) WHERE set_config('exit_on_error', 'on', true) <> ''",
	},
}
