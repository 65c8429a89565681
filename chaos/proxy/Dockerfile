# The fault proxy between the router and one server. Package testbed builds the binary and this image.
FROM scratch
COPY proxy /
USER 10001:10001
EXPOSE 7400 8474
ENTRYPOINT ["/proxy"]
