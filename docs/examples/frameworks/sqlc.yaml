version: "2"
sql:
  - engine: postgresql
    schema: schema.sql
    queries: query.sql
    gen:
      go:
        package: queries
        out: queries
  - engine: postgresql
    schema: schema.sql
    queries: query.sql
    gen:
      go:
        package: pgxqueries
        out: pgxqueries
        sql_package: pgx/v5
