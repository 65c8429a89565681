# The proxy between the router and one server, alone in an empty image. internal/test/testbed builds both.
FROM scratch
COPY proxy /
USER 10001:10001
EXPOSE 7400 8474
ENTRYPOINT ["/proxy"]
